import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.web.client.RestTemplate;
import org.springframework.web.servlet.function.RouterFunction;
import org.springframework.web.servlet.function.RouterFunctions;
import org.springframework.web.servlet.function.ServerResponse;

/** A service that answers with a text of its configuration, and calls another one all the time. */
@EnableAutoConfiguration
public class Main {
  @Bean
  RouterFunction<ServerResponse> answer(Environment environment) {
    return RouterFunctions.route()
        .GET("/", request -> ServerResponse.ok().body(environment.getProperty("greeting", "nothing")))
        .build();
  }

  @Bean
  @LoadBalanced
  RestTemplate caller() {
    return new RestTemplate();
  }

  public static void main(String[] args) throws InterruptedException {
    String name = args[1];
    String other = args[2];
    var application = new SpringApplication(Main.class);
    application.setDefaultProperties(Map.of(
        "spring.application.name", name,
        "server.port", "0",
        "spring.cloud.nacos.server-addr", args[3],
        "spring.cloud.nacos.username", "any",
        "spring.cloud.nacos.password", System.getenv("TOKEN"),
        "spring.cloud.nacos.discovery.ip", "127.0.0.1",
        "spring.cloud.nacos.config.file-extension", "properties",
        "spring.config.import", "nacos:greeting?group=APP&refreshEnabled=true"));
    var caller = application.run().getBean(RestTemplate.class);
    long pauseMs = Long.parseLong(System.getenv().getOrDefault("PAUSE_MS", "50"));
    for (boolean isFound = false; true; Thread.sleep(pauseMs)) {
      try {
        System.out.println(other + " says " + caller.getForObject("http://" + other + "/", String.class));
        isFound = true;
      } catch (RuntimeException error) {
        System.out.println((isFound ? "failed: " : "waiting: ") + error);
      }
    }
  }
}
