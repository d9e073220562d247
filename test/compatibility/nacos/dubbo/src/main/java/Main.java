import java.io.IOException;
import java.net.ServerSocket;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.dubbo.common.config.configcenter.DynamicConfiguration;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ConfigCenterConfig;
import org.apache.dubbo.config.MetadataReportConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/** A service that answers with a text of its configuration, and calls another one all the time. */
public class Main {
  public interface Greeter {
    String greet();
  }

  public static void main(String[] args) throws IOException, InterruptedException {
    String name = args[1];
    String other = args[2];
    // The first address, and those of the other members.
    String nacos = "nacos://" + args[3].replaceFirst(",", "?backup=")
        + "&username=any&password=" + System.getenv("TOKEN");
    var greeting = new AtomicReference<>("nothing");

    var service = new ServiceConfig<Greeter>();
    service.setInterface(Greeter.class);
    service.setGroup(name);
    service.setRef(greeting::get);
    var reference = new ReferenceConfig<Greeter>();
    reference.setInterface(Greeter.class);
    reference.setGroup(other);
    reference.setCheck(false);
    reference.setRetries(0);
    var configuring = new ConfigCenterConfig();
    configuring.setAddress(nacos);
    // Without one of these, it takes 127.0.0.1.
    System.setProperty("dubbo.network.interface.ignored", ".*");
    var application = new ApplicationConfig(name);
    application.setQosEnable(false);
    var dubbo = DubboBootstrap.getInstance()
        .application(application)
        .registry(new RegistryConfig(nacos))
        .configCenter(configuring)
        .metadataReport(new MetadataReportConfig(nacos))
        .protocol(new ProtocolConfig("dubbo", freePort()))
        .service(service)
        .reference(reference)
        .start();

    DynamicConfiguration texts =
        dubbo.getApplicationModel().modelEnvironment().getDynamicConfiguration().orElseThrow();
    greeting.set(valueIn(texts.getConfig("greeting", "APP")));
    texts.addListener("greeting", "APP", event -> greeting.set(valueIn(event.getContent())));
    for (boolean isFound = false; true; Thread.sleep(50)) {
      try {
        System.out.println(other + " says " + reference.get().greet());
        isFound = true;
      } catch (RuntimeException error) {
        System.out.println((isFound ? "failed: " : "waiting: ") + error);
      }
    }
  }

  /** The text is `greeting=VALUE`, because Spring reads properties. */
  static String valueIn(String text) {
    return text.substring(text.indexOf('=') + 1);
  }

  static int freePort() throws IOException {
    try (var socket = new ServerSocket(0)) {
      return socket.getLocalPort();
    }
  }
}
