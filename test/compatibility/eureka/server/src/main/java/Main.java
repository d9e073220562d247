import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.netflix.eureka.server.EnableEurekaServer;

/** Eureka's server, alone, on the port in the first argument. */
@EnableAutoConfiguration
@EnableEurekaServer
public class Main {
  public static void main(String[] args) {
    var application = new SpringApplication(Main.class);
    application.setDefaultProperties(Map.of(
        "server.address", "127.0.0.1",
        "server.port", args[0],
        "logging.level.root", "error",
        "eureka.instance.hostname", "127.0.0.1",
        "eureka.client.service-url.defaultZone", "http://127.0.0.1:" + args[0] + "/eureka/",
        "eureka.client.register-with-eureka", false,
        "eureka.client.fetch-registry", false,
        // Otherwise lists are up to 30 s old.
        "eureka.server.use-read-only-response-cache", false));
    application.run();
  }
}
