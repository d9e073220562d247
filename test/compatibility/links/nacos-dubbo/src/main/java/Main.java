import java.io.IOException;
import java.net.ServerSocket;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeSet;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.registry.support.RegistryManager;
import sun.misc.Signal;

/** A provider and a consumer with Dubbo on Nacos. The properties `mode` and `metadata` choose how providers register. */
public class Main {
  public interface Greeter {
    String greet();
  }

  public static void main(String[] args) throws Exception {
    // Without a network interface, it takes 127.0.0.1.
    System.setProperty("dubbo.network.interface.ignored", ".*");
    boolean provides = args[0].equals("provide");
    var application = new ApplicationConfig(provides ? "greeter" : "caller");
    application.setQosEnable(false);
    // Programs on one machine would share what they have looked up.
    application.setEnableFileCache(false);
    application.setRegisterMode(System.getProperty("mode"));
    application.setMetadataType(System.getProperty("metadata"));
    var registry = new RegistryConfig("nacos://" + args[args.length - 1]);
    String token = System.getenv().getOrDefault("TOKEN", "");
    if (!token.isEmpty()) {
      registry.setUsername("any");
      registry.setPassword(token);
    }
    var dubbo = DubboBootstrap.getInstance().application(application).registry(registry);
    if (provides) {
      provide(dubbo, args[1]);
    } else {
      consume(dubbo);
    }
  }

  static void provide(DubboBootstrap dubbo, String name) throws IOException {
    var free = new ServerSocket(0);
    free.close();
    var service = new ServiceConfig<Greeter>();
    service.setInterface(Greeter.class);
    service.setRef(() -> name);
    // Each provider gets a revision of its own, so its metadata exists only at its own registry.
    service.setParameters(new HashMap<>(Map.of("name", name)));
    dubbo.protocol(new ProtocolConfig("dubbo", free.getLocalPort())).service(service).start();
    Signal.handle(new Signal("TERM"), signal -> leave(dubbo));
    dubbo.await();
  }

  /** Closes the connections to the registry. The provider keeps serving. */
  static void leave(DubboBootstrap dubbo) {
    RegistryManager.getInstance(dubbo.getApplicationModel()).destroyAll();
  }

  static void consume(DubboBootstrap dubbo) throws InterruptedException {
    var reference = new ReferenceConfig<Greeter>();
    reference.setInterface(Greeter.class);
    reference.setCheck(false);
    reference.setRetries(0);
    // The first call of a provider loads its classes.
    reference.setTimeout(10_000);
    dubbo.reference(reference).start();
    Greeter greeter = reference.get();
    for (;; Thread.sleep(200)) {
      var names = new TreeSet<String>();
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
