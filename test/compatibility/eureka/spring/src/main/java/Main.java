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
        Map.entry("eureka.client.service-url.defaultZone", "http://" + args[args.length - 1] + "/eureka/"),
        Map.entry("eureka.client.register-with-eureka", isProvider),
        Map.entry("eureka.client.registry-fetch-interval-seconds", "1"),
        // The status of the instance is that of the actuator.
        Map.entry("eureka.client.healthcheck.enabled", true),
        // The actuator may not be up at the first registration, and by default the next one is 30 s later.
        Map.entry("eureka.client.instance-info-replication-interval-seconds", "1"),
        Map.entry("eureka.instance.instance-id", name),
        Map.entry("eureka.instance.hostname", "127.0.0.1"),
        Map.entry("eureka.instance.lease-renewal-interval-in-seconds", "1"),
        Map.entry("eureka.instance.lease-expiration-duration-in-seconds", "3")));
    var discovery = application.run().getBean(DiscoveryClient.class);
    for (; !isProvider; Thread.sleep(200)) {
      List<ServiceInstance> listed = discovery.getInstances("echo");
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
