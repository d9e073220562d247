import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.imps.CuratorFrameworkState;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.curator.x.discovery.ServiceCache;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.details.JsonInstanceSerializer;
import org.apache.curator.x.discovery.details.ServiceCacheListener;

/** Providers and consumers on Curator's service discovery. The README.md of the real clients describes the input and the output. */
public class Main {
  public static void main(String[] arguments) throws Exception {
    Map<String, CuratorFramework> clients = new HashMap<>();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split(" ");
      String id = words[1];
      CuratorFramework client = clients.computeIfAbsent(id, unused -> newClient(words[2], words[3]));
      switch (words[0]) {
        case "provide" -> inBackground(() -> provide(id, client, words[4], URI.create("//" + words[5])));
        case "consume" -> inBackground(() -> consume(id, client, words[4]));
        case "stop" -> new Thread(client::close).start();
      }
    }
    System.exit(0);
  }

  static void inBackground(Callable<Void> task) {
    new Thread(() -> {
      try {
        task.call();
      } catch (Exception error) {
        error.printStackTrace();
        System.exit(1);
      }
    }).start();
  }

  static CuratorFramework newClient(String registry, String token) {
    // Curator has no default retry policy. This one is from its "Getting Started".
    return CuratorFrameworkFactory.builder()
        .connectString(registry).retryPolicy(new ExponentialBackoffRetry(1000, 3))
        .authorization("digest", ("any:" + token).getBytes())
        .build();
  }

  static ServiceDiscovery<Void> discovery(CuratorFramework client, Runnable beforeWrite) throws Exception {
    JsonInstanceSerializer<Void> serializer = new JsonInstanceSerializer<>(Void.class) {
      public byte[] serialize(ServiceInstance<Void> instance) throws Exception {
        beforeWrite.run();
        return super.serialize(instance);
      }
    };
    ServiceDiscovery<Void> discovery =
        ServiceDiscoveryBuilder.builder(Void.class).client(client).basePath("/services").serializer(serializer).build();
    discovery.start();
    return discovery;
  }

  static Void provide(String id, CuratorFramework client, String service, URI own) throws Exception {
    CountDownLatch connected = new CountDownLatch(1);
    client.getConnectionStateListenable().addListener((unused, state) -> {
      if (state.isConnected()) connected.countDown();
      if (state == ConnectionState.LOST) System.out.println("gave-up " + id);
    });
    client.start();
    // On each connection, Curator deletes a registered provider and creates it again. The start must not count as a loss.
    connected.await();
    ServiceInstance<Void> instance = ServiceInstance.<Void>builder()
        .name(service).address(own.getHost()).port(own.getPort()).build();
    // A listener for the reconnect may run after Curator's own, when the node is gone already.
    AtomicInteger writes = new AtomicInteger();
    ServiceDiscovery<Void> discovery = discovery(client, () -> {
      if (writes.incrementAndGet() > 1) System.out.println("gave-up " + id);
    });
    while (client.getState() == CuratorFrameworkState.STARTED) {
      try {
        discovery.registerService(instance);
        break;
      } catch (Exception error) {
        Thread.sleep(1000);
      }
    }
    return null;
  }

  /** A ServiceProvider chooses from such a cache. */
  static Void consume(String id, CuratorFramework client, String service) throws Exception {
    client.start();
    ServiceCache<Void> cache = discovery(client, () -> {}).serviceCacheBuilder().name(service).build();
    ServiceCacheListener listener = new ServiceCacheListener() {
      public synchronized void cacheChanged() {
        StringBuilder line = new StringBuilder("list " + id);
        for (ServiceInstance<Void> instance : cache.getInstances())
          line.append(" " + instance.getAddress() + ":" + instance.getPort());
        System.out.println(line);
      }

      public void stateChanged(CuratorFramework unused, ConnectionState state) {}
    };
    cache.addListener(listener);
    cache.start();
    listener.cacheChanged();
    return null;
  }
}
