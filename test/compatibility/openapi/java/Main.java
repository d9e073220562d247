import java.net.URI;
import java.util.List;
import java.util.Map;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.BatchApi;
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

    var batch = new Batch().operations(List.of(
        new BatchOperationsInner(new BatchOperationsInnerOneOf()
            .op(BatchOperationsInnerOneOf.OpEnum.REGISTER).service("echo-batch").id(id).host("127.0.0.1").port(2)),
        new BatchOperationsInner(new BatchOperationsInnerOneOf1()
            .op(BatchOperationsInnerOneOf1.OpEnum.PATCH).service("echo-batch").id(id).port(3)),
        new BatchOperationsInner(new BatchOperationsInnerOneOf3()
            .op(BatchOperationsInnerOneOf3.OpEnum.RENEW).service("echo-batch").id(id)),
        new BatchOperationsInner(new BatchOperationsInnerOneOf2()
            .op(BatchOperationsInnerOneOf2.OpEnum.DEREGISTER).service("echo-batch").id(id)),
        new BatchOperationsInner(new BatchOperationsInnerOneOf3()
            .op(BatchOperationsInnerOneOf3.OpEnum.RENEW).service("echo-batch").id("unknown"))));
    String line = "batch";
    for (var result : new BatchApi(client).applyBatch(batch, null, null).getResults()) {
      line += " " + kindOf(result.getActualInstance());
    }
    System.out.println(line);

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

  static String kindOf(Object result) {
    if (result instanceof BatchRegistered) return "registered";
    if (result instanceof BatchRegistrationChanged) return "changed";
    if (result instanceof BatchRenewed) return "renewed";
    if (result instanceof BatchRegistrationRemoved) return "removed";
    return ((BatchFailed) result).getCode().toString();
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
