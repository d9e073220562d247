// Uses the generated client. Arguments: the URL of a member, and the id to register.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"os"
	"strconv"

	api "github.com/GIT_USER_ID/GIT_REPO_ID"
)

func main() {
	member, id := os.Args[1], os.Args[2]
	configuration := api.NewConfiguration()
	configuration.Servers = api.ServerConfigurations{{URL: member}}
	client := api.NewAPIClient(configuration)
	services := client.ServicesAPI
	ctx := context.WithValue(context.Background(), api.ContextAccessToken, os.Getenv("TOKEN"))

	address, _ := url.Parse(member)
	port, _ := strconv.Atoi(address.Port())
	registration := api.NewRegistration("127.0.0.1", int32(port))
	registration.SetTtlMs(600_000)
	registration.SetMetadata(map[string]string{"owner": "a&b c"})
	registration.SetChecks([]api.Check{*api.NewCheck("tcp")})
	incarnation := must(services.RegisterInstance(ctx, "echo", id).Registration(*registration).Execute()).Instance.Incarnation
	fmt.Println("registered", incarnation)
	renewed := must(services.RenewInstance(ctx, "echo", id).Renewal(api.Renewal{Incarnation: &incarnation}).Execute())
	fmt.Println("renewed", renewed.Incarnation)

	renewals := api.NewRenewals([]api.RenewalsRenewalsInner{{Service: "echo", Id: id}, {Service: "echo", Id: "unknown"}})
	results := must(client.RenewalsAPI.RenewInstances(ctx).Renewals(*renewals).Execute()).Results
	fmt.Println("renewed in a list", results[0].RenewalResultsResultsInnerOneOf.Incarnation, results[1].RenewalResultsResultsInnerOneOf1.Code)

	batch := api.NewBatch([]api.BatchOperationsInner{
		{BatchOperationsInnerOneOf: api.NewBatchOperationsInnerOneOf("register", "echo-batch", id, "127.0.0.1", 2)},
		{BatchOperationsInnerOneOf1: &api.BatchOperationsInnerOneOf1{Op: "patch", Service: "echo-batch", Id: id, Port: api.PtrInt32(3)}},
		{BatchOperationsInnerOneOf3: api.NewBatchOperationsInnerOneOf3("renew", "echo-batch", id)},
		{BatchOperationsInnerOneOf2: api.NewBatchOperationsInnerOneOf2("deregister", "echo-batch", id)},
		{BatchOperationsInnerOneOf3: api.NewBatchOperationsInnerOneOf3("renew", "echo-batch", "unknown")},
	})
	line := "batch"
	for _, result := range must(client.BatchAPI.ApplyBatch(ctx).Batch(*batch).Execute()).Results {
		line += " " + kindOf(result)
	}
	fmt.Println(line)

	all := services.DiscoverInstances(ctx, "echo").Status([]string{"any"})
	for _, instance := range must(all.Meta(map[string]any{"meta.owner": "a&b c"}).Execute()).Instances {
		fmt.Println("filtered", instance.Id)
	}
	for _, instance := range must(all.Execute()).Instances {
		fmt.Println(describe(instance))
	}
}

func kindOf(result api.BatchResultsResultsInner) string {
	switch {
	case result.BatchRegistered != nil:
		return "registered"
	case result.BatchRegistrationChanged != nil:
		return "changed"
	case result.BatchRenewed != nil:
		return "renewed"
	case result.BatchRegistrationRemoved != nil:
		return "removed"
	}
	return result.BatchFailed.Code
}

func describe(instance api.Instance) string {
	line := instance.Id
	if instance.Protocol != nil {
		line += " protocol=" + *instance.Protocol
	}
	if instance.Heartbeats != nil {
		line += fmt.Sprint(" heartbeats=", *instance.Heartbeats)
	}
	if instance.Suspect != nil {
		line += fmt.Sprint(" suspect=", *instance.Suspect)
	}
	if instance.Held != nil {
		line += " held=" + instance.Held.Cause
	}
	if instance.Override != nil {
		line += fmt.Sprint(" weight=", *instance.Override.Weight, " declared=", *instance.Declared.Weight)
	}
	for _, check := range instance.Checks {
		line += " check=" + check.Kind
	}
	return line
}

func must[Body any](body Body, _ *http.Response, err error) Body {
	if err != nil {
		log.Fatal(err)
	}
	return body
}
