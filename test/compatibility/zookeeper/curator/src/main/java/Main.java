import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.Collection;
import java.util.TreeSet;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryForever;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;

/** Providers and a consumer that find each other with Curator's service discovery. */
public class Main {
  static final String SERVICE = "compatibility";

  public static void main(String[] arguments) throws Exception {
    String registry = arguments[arguments.length - 1];
    CuratorFramework client = CuratorFrameworkFactory.builder()
        .connectString(registry).connectionTimeoutMs(3000).retryPolicy(new RetryForever(200))
        .sessionTimeoutMs(Integer.parseInt(System.getenv().getOrDefault("SESSION_MS", "3000")))
        .authorization("digest", ("any:" + System.getenv("TOKEN")).getBytes())
        .build();
    client.start();
    if (arguments[0].equals("provide")) provide(arguments[1], client);
    else consume(client);
  }

  static void provide(String name, CuratorFramework client) throws Exception {
    HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.createContext("/", exchange -> {
      exchange.sendResponseHeaders(200, name.length());
      exchange.getResponseBody().write(name.getBytes());
      exchange.close();
    });
    server.start();
    ServiceInstance<Void> instance = ServiceInstance.<Void>builder()
        .name(SERVICE).address("127.0.0.1").port(server.getAddress().getPort()).build();
    discovery(client, instance).start();
  }

  static ServiceDiscovery<Void> discovery(CuratorFramework client, ServiceInstance<Void> instance) {
    return ServiceDiscoveryBuilder.builder(Void.class)
        .client(client).basePath("/discovery").thisInstance(instance).build();
  }

  static void consume(CuratorFramework client) throws Exception {
    ServiceDiscovery<Void> discovery = discovery(client, null);
    discovery.start();
    HttpClient http = HttpClient.newHttpClient();
    while (true) {
      try {
        Collection<ServiceInstance<Void>> instances = discovery.queryForInstances(SERVICE);
        TreeSet<String> answers = new TreeSet<>();
        for (ServiceInstance<Void> instance : instances) {
          URI uri = URI.create("http://" + instance.getAddress() + ":" + instance.getPort());
          HttpRequest request = HttpRequest.newBuilder(uri).timeout(Duration.ofSeconds(1)).build();
          try {
            answers.add(http.send(request, BodyHandlers.ofString()).body());
          } catch (java.io.IOException gone) {
            // It was killed, and its lease has not ended yet.
          }
        }
        System.out.println(instances.size() + " listed, answers from " + String.join(" ", answers));
      } catch (Exception error) {
        System.out.println(error);
      }
      Thread.sleep(200);
    }
  }
}
