import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.pojo.Instance;
import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.TreeSet;

/** Providers and a consumer that find each other with Nacos' client for Java. */
public class Main {
  static final String SERVICE = "echo";

  public static void main(String[] arguments) throws Exception {
    Properties settings = new Properties();
    settings.put("serverAddr", arguments[arguments.length - 1]);
    settings.put("username", "any");
    settings.put("password", System.getenv("TOKEN"));
    NamingService registry = NacosFactory.createNamingService(settings);
    if (arguments[0].equals("provide")) provide(arguments[1], registry);
    else if (arguments[0].equals("balance")) balance(System.getenv("CLUSTER"), registry);
    else consume(registry);
  }

  /** It ends with an exception if the cluster has no instance to call. */
  static void balance(String cluster, NamingService registry) throws Exception {
    while (true) {
      Instance instance = registry.selectOneHealthyInstance(SERVICE, List.of(cluster));
      try (var body = URI.create("http://" + instance.toInetAddr()).toURL().openStream()) {
        body.readAllBytes();
      }
    }
  }

  static void provide(String name, NamingService registry) throws Exception {
    HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.createContext("/", exchange -> {
      exchange.sendResponseHeaders(200, name.length());
      exchange.getResponseBody().write(name.getBytes());
      exchange.close();
    });
    server.start();
    while (true) {
      try {
        registry.registerInstance(SERVICE, "127.0.0.1", server.getAddress().getPort());
        return;
      } catch (Exception error) {
        // It has not found a member yet.
        Thread.sleep(500);
      }
    }
  }

  static void consume(NamingService registry) throws Exception {
    HttpClient http = HttpClient.newHttpClient();
    while (true) {
      try {
        List<Instance> instances = registry.selectInstances(SERVICE, true);
        TreeSet<String> answers = new TreeSet<>();
        for (Instance instance : instances) {
          URI uri = URI.create("http://" + instance.getIp() + ":" + instance.getPort());
          HttpRequest request = HttpRequest.newBuilder(uri).timeout(Duration.ofSeconds(1)).build();
          try {
            answers.add(http.send(request, BodyHandlers.ofString()).body());
          } catch (java.io.IOException gone) {
            // It was killed a moment ago.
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
