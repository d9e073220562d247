import com.netflix.discovery.EurekaClient;
import java.util.Map;
import java.util.Objects;
import java.util.TreeSet;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.annotation.Bean;
import org.springframework.web.client.RestTemplate;
import org.springframework.web.servlet.function.RouterFunction;
import org.springframework.web.servlet.function.RouterFunctions;
import org.springframework.web.servlet.function.ServerResponse;
import sun.misc.Signal;

/** A provider and a consumer with Spring Cloud's load balancer on Eureka. */
@EnableAutoConfiguration
public class Main {
  static String name = "";

  @Bean
  RouterFunction<ServerResponse> answerWithName() {
    return RouterFunctions.route().GET("/", request -> ServerResponse.ok().body(name)).build();
  }

  @Bean
  @LoadBalanced
  RestTemplate balanced() {
    return new RestTemplate();
  }

  public static void main(String[] args) throws InterruptedException {
    boolean isProvider = args[0].equals("provide");
    name = args[1];
    String token = Objects.requireNonNullElse(System.getenv("TOKEN"), "");
    String registry = (token.isEmpty() ? "" : "any:" + token + "@") + args[args.length - 1];
    var application = new SpringApplication(Main.class);
    application.setDefaultProperties(Map.ofEntries(
        Map.entry("spring.application.name", "echo"),
        Map.entry("spring.cloud.loadbalancer.cache.ttl", "1s"),
        Map.entry("spring.cloud.loadbalancer.retry.enabled", false),
        Map.entry("logging.level.root", "error"),
        Map.entry("server.address", "127.0.0.1"),
        Map.entry("server.port", "0"),
        Map.entry("eureka.client.service-url.defaultZone", "http://" + registry + "/eureka/"),
        Map.entry("eureka.client.register-with-eureka", isProvider),
        Map.entry("eureka.client.registry-fetch-interval-seconds", "1"),
        Map.entry("eureka.instance.instance-id", name),
        Map.entry("eureka.instance.hostname", "127.0.0.1")));
    var context = application.run();
    if (isProvider) {
      // It leaves the registry, and keeps serving.
      Signal.handle(new Signal("TERM"), signal -> context.getBean(EurekaClient.class).shutdown());
      return;
    }
    var client = context.getBean(RestTemplate.class);
    for (; ; Thread.sleep(200)) {
      var names = new TreeSet<String>();
      for (int call = 0; call < 20; call++) {
        try {
          names.add(client.getForObject("http://echo/", String.class));
        } catch (RuntimeException error) {
          System.out.println("failed: " + error);
        }
      }
      System.out.println(names.size() + " answer: " + String.join(" ", names));
    }
  }
}
