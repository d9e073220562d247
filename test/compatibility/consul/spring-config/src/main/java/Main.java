import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;

/** Prints the property `greeting` whenever it changes. The watch has its default settings. */
@EnableAutoConfiguration
public class Main {
  public static void main(String[] args) throws InterruptedException {
    var application = new SpringApplication(Main.class);
    application.setDefaultProperties(Map.of(
        "spring.application.name", "shop",
        "server.address", "127.0.0.1",
        "server.port", "0",
        "spring.config.import", "consul:",
        "spring.cloud.consul.host", args[0].split(":")[0],
        "spring.cloud.consul.port", args[0].split(":")[1],
        "spring.cloud.consul.config.format", "yaml",
        "spring.cloud.consul.config.acl-token", System.getenv("TOKEN")));
    var environment = application.run().getEnvironment();
    for (String last = ""; ; Thread.sleep(20)) {
      String greeting = environment.getProperty("greeting", "");
      if (!greeting.equals(last)) System.out.println("greeting is " + greeting);
      last = greeting;
    }
  }
}
