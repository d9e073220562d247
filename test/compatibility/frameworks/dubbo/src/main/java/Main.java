import java.io.IOException;
import java.net.ServerSocket;
import java.util.TreeSet;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.registry.support.RegistryManager;
import sun.misc.Signal;

/** A provider and a consumer with Dubbo (https://dubbo.apache.org/en/overview/mannual/java-sdk/tasks/service-discovery/zookeeper/). */
public class Main {
  public interface Greeter {
    String greet();
  }

  public static void main(String[] args) throws Exception {
    // Without a network interface, it takes 127.0.0.1.
    System.setProperty("dubbo.network.interface.ignored", ".*");
    boolean provides = args[0].equals("provide");
    ApplicationConfig application = new ApplicationConfig(provides ? "greeter" : "caller");
    application.setQosEnable(false);
    // The first address, and those of the other members.
    String addresses = args[args.length - 1].replaceFirst(",", "?backup=");
    // Milliseconds that a session lives without its process. By default a minute.
    RegistryConfig registry = new RegistryConfig("zookeeper://" + addresses + (addresses.contains("?") ? "&" : "?") + "session=4000");
    // The same for the second session, which announces the application.
    System.setProperty("curator-default-session-timeout", "4000");
    String token = System.getenv().getOrDefault("TOKEN", "");
    if (!token.isEmpty()) {
      // Outside /dubbo, only this name keeps its nodes open to other tokens.
      registry.setUsername(System.getProperty("dubbo.registry.group") == null ? "any" : "anyone");
      registry.setPassword(token);
    }
    DubboBootstrap dubbo = DubboBootstrap.getInstance().application(application).registry(registry);
    if (provides) {
      provide(dubbo, args[1]);
    } else {
      consume(dubbo);
    }
  }

  static void provide(DubboBootstrap dubbo, String name) throws IOException {
    ServerSocket free = new ServerSocket(0);
    free.close();
    ServiceConfig<Greeter> service = new ServiceConfig<>();
    service.setInterface(Greeter.class);
    service.setRef(() -> name);
    // Dubbo's own shutdown also tells the connected consumers, which would hide a registry that does not.
    Signal.handle(new Signal("TERM"), signal -> RegistryManager.getInstance(dubbo.getApplicationModel()).destroyAll());
    dubbo.protocol(new ProtocolConfig("dubbo", free.getLocalPort())).service(service).start().await();
  }

  static void consume(DubboBootstrap dubbo) throws InterruptedException {
    ReferenceConfig<Greeter> reference = new ReferenceConfig<>();
    reference.setInterface(Greeter.class);
    reference.setCheck(false);
    reference.setRetries(0);
    dubbo.reference(reference).start();
    Greeter greeter = reference.get();
    for (;; Thread.sleep(200)) {
      TreeSet<String> names = new TreeSet<>();
      for (int i = 0; i < 20; i++) {
        try {
          names.add(greeter.greet());
        } catch (RuntimeException error) {
          System.out.println("failed: " + error.getMessage());
        }
      }
      System.out.println(names.size() + " answer: " + String.join(" ", names));
    }
  }
}
