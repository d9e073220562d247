import java.net.URI;
import java.util.List;
import java.util.Map;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.RenewalsApi;
import org.openapitools.client.api.ServicesApi;
import org.openapitools.client.model.*;

/** Uses the generated client. Arguments: the URL of a member, and the id to register. */
public class Main {
  public static void main(String[] args) throws ApiException {
    String url = args[0];
    String id = args[1];
    var client = new ApiClient().setBasePath(url);
    client.setBearerToken(System.getenv("TOKEN"));
    var services = new ServicesApi(client);

    var registration = new Registration()
        .host("127.0.0.1")
        .port(URI.create(url).getPort())
        .ttlMs(600_000)
        .putMetadataItem("owner", "a&b c")
        .addChecksItem(new Check().kind(Check.KindEnum.TCP));
    long incarnation =
        services.registerInstance("echo", id, registration, null, null, null, null).getInstance().getIncarnation();
    System.out.println("registered " + incarnation);
    var renewed = services.renewInstance("echo", id, null, new Renewal().incarnation(incarnation));
    System.out.println("renewed " + renewed.getIncarnation());

    var renewals = new Renewals()
        .addRenewalsItem(new RenewalsRenewalsInner().service("echo").id(id))
        .addRenewalsItem(new RenewalsRenewalsInner().service("echo").id("unknown"));
    var results = new RenewalsApi(client).renewInstances(renewals, null).getResults();
    System.out.println("renewed in a list " + results.get(0).getRenewalResultsResultsInnerOneOf().getIncarnation()
        + " " + results.get(1).getRenewalResultsResultsInnerOneOf1().getCode());

    for (var instance : discover(services, Map.of("meta.owner", "a&b c"))) {
      System.out.println("filtered " + instance.getId());
    }
    for (var instance : discover(services, null)) System.out.println(describe(instance));
  }

  static List<Instance> discover(ServicesApi services, Map<String, Object> meta) throws ApiException {
    return services
        .discoverInstances(
            "echo", List.of("any"), null, null, null, meta, null, null, null, null, null, null, null, null, null)
        .getInstances();
  }

  static String describe(Instance instance) {
    String line = instance.getId();
    if (instance.getProtocol() != null) line += " protocol=" + instance.getProtocol();
    if (instance.getHeartbeats() != null) line += " heartbeats=" + instance.getHeartbeats();
    if (instance.getSuspect() != null) line += " suspect=" + instance.getSuspect();
    if (instance.getHeld() != null) line += " held=" + instance.getHeld().getCause();
    if (instance.getOverride() != null) {
      line += " weight=" + instance.getOverride().getWeight() + " declared=" + instance.getDeclared().getWeight();
    }
    for (var check : instance.getChecks()) line += " check=" + check.getKind();
    return line;
  }
}
