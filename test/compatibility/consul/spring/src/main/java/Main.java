import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.context.annotation.Bean;
import org.springframework.web.servlet.function.RouterFunction;
import org.springframework.web.servlet.function.RouterFunctions;
import org.springframework.web.servlet.function.ServerResponse;

@EnableAutoConfiguration
public class Main {
  static String name = "";

  @Bean
  RouterFunction<ServerResponse> answerWithName() {
    return RouterFunctions.route().GET("/", request -> ServerResponse.ok().body(name)).build();
  }

  public static void main(String[] args) throws InterruptedException {
    boolean isProvider = args[0].equals("provide");
    name = args[1];
    var application = new SpringApplication(Main.class);
    application.setDefaultProperties(Map.ofEntries(
        Map.entry("spring.application.name", "echo"),
        Map.entry("server.address", "127.0.0.1"),
        Map.entry("server.port", "0"),
        Map.entry("spring.cloud.consul.host", args[args.length - 1].split(":")[0]),
        Map.entry("spring.cloud.consul.port", args[args.length - 1].split(":")[1]),
        Map.entry("spring.cloud.consul.discovery.register", isProvider),
        Map.entry("spring.cloud.consul.discovery.instance-id", "echo-" + name),
        Map.entry("spring.cloud.consul.discovery.hostname", "127.0.0.1"),
        Map.entry("spring.cloud.consul.discovery.acl-token", System.getenv("TOKEN")),
        Map.entry("management.endpoint.health.show-details", "always"),
        Map.entry("spring.cloud.consul.discovery.health-check-interval", "1s"),
        Map.entry("spring.cloud.consul.discovery.health-check-timeout", "1s"),
        Map.entry("spring.cloud.consul.discovery.query-passing", true)));
    var discovery = application.run().getBean(DiscoveryClient.class);
    for (; !isProvider; Thread.sleep(200)) {
      List<ServiceInstance> listed;
      try {
        listed = discovery.getInstances("echo");
      } catch (RuntimeException error) {
        // Only where all members are stopped on purpose.
        if (!args[1].equals("patiently")) throw error;
        continue;
      }
      String names = listed.stream().map(Main::call).filter(Objects::nonNull).sorted().collect(Collectors.joining(" "));
      System.out.println(listed.size() + " listed, answers from " + names);
    }
  }

  static String call(ServiceInstance instance) {
    try {
      URI uri = instance.getUri().resolve("/");
      return HttpClient.newHttpClient().send(HttpRequest.newBuilder(uri).build(), BodyHandlers.ofString()).body();
    } catch (Exception error) {
      return null;
    }
  }
}
