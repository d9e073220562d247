"""Uses the generated client. Arguments: the URL of a member, and the id to register."""

import os
import sys
from urllib.parse import urlsplit

import openapi_client as api

url, own_id = sys.argv[1:]
client = api.ApiClient(api.Configuration(host=url, access_token=os.environ["TOKEN"]))
services = api.ServicesApi(client)

registration = api.Registration(
    host="127.0.0.1",
    port=urlsplit(url).port,
    ttl_ms=600_000,
    metadata={"owner": "a&b c"},
    checks=[api.Check(kind="tcp")],
)
incarnation = services.register_instance("echo", own_id, registration).instance.incarnation
print("registered", incarnation)
print("renewed", services.renew_instance("echo", own_id, renewal=api.Renewal(incarnation=incarnation)).incarnation)

renewals = [api.RenewalsRenewalsInner(service="echo", id=one) for one in (own_id, "unknown")]
renewed, refused = api.RenewalsApi(client).renew_instances(api.Renewals(renewals=renewals)).results
print("renewed in a list", renewed.actual_instance.incarnation, refused.actual_instance.code)

operations = [
    api.BatchOperationsInnerOneOf(op="register", service="echo-batch", id=own_id, host="127.0.0.1", port=2),
    api.BatchOperationsInnerOneOf1(op="patch", service="echo-batch", id=own_id, port=3),
    api.BatchOperationsInnerOneOf3(op="renew", service="echo-batch", id=own_id),
    api.BatchOperationsInnerOneOf2(op="deregister", service="echo-batch", id=own_id),
    api.BatchOperationsInnerOneOf3(op="renew", service="echo-batch", id="unknown"),
]
kinds = {
    api.BatchRegistered: "registered",
    api.BatchRegistrationChanged: "changed",
    api.BatchRenewed: "renewed",
    api.BatchRegistrationRemoved: "removed",
}
batch = api.Batch(operations=[api.BatchOperationsInner(one) for one in operations])
results = [one.actual_instance for one in api.BatchApi(client).apply_batch(batch).results]
print("batch", *(kinds.get(type(result)) or result.code for result in results))

for instance in services.discover_instances("echo", status=["any"], meta={"meta.owner": "a&b c"}).instances:
    print("filtered", instance.id)

for instance in services.discover_instances("echo", status=["any"]).instances:
    line = instance.id
    if instance.protocol is not None:
        line += f" protocol={instance.protocol}"
    if instance.heartbeats is False:
        line += " heartbeats=false"
    if instance.suspect:
        line += " suspect=true"
    if instance.held is not None:
        line += f" held={instance.held.cause}"
    if instance.override is not None:
        line += f" weight={instance.override.weight} declared={instance.declared.weight}"
    for check in instance.checks or []:
        line += f" check={check.kind}"
    print(line)
