// A registry for kratos on Consul's Go client, in place of kratos' module contrib/registry/consul. It uses the same
// form: each endpoint is a tagged address, and a service without any has one HTTP endpoint at its address and port.
package main

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/go-kratos/kratos/v2/registry"
	"github.com/hashicorp/consul/api"
)

type consul struct{ *api.Client }

func (client consul) Register(_ context.Context, instance *registry.ServiceInstance) error {
	service := &api.AgentServiceRegistration{
		ID: instance.ID, Name: instance.Name, Tags: []string{"version=" + instance.Version},
		TaggedAddresses: map[string]api.ServiceAddress{},
	}
	for _, endpoint := range instance.Endpoints {
		address, err := url.Parse(endpoint)
		must(err)
		service.Address = address.Hostname()
		service.Port, err = strconv.Atoi(address.Port())
		must(err)
		service.TaggedAddresses[address.Scheme] = api.ServiceAddress{Address: endpoint, Port: service.Port}
		service.Checks = append(service.Checks, &api.AgentServiceCheck{TCP: address.Host, Interval: "2s", Timeout: "5s"})
	}
	return client.Agent().ServiceRegister(service)
}

// kratos calls it at SIGTERM, and stops serving when it returns.
func (client consul) Deregister(_ context.Context, instance *registry.ServiceInstance) error {
	must(client.Agent().ServiceDeregister(instance.ID))
	time.Sleep(time.Hour)
	return nil
}

func (client consul) GetService(_ context.Context, name string) ([]*registry.ServiceInstance, error) {
	return (&watcher{consul: client, name: name}).Next()
}

func (client consul) Watch(_ context.Context, name string) (registry.Watcher, error) {
	return &watcher{consul: client, name: name}, nil
}

type watcher struct {
	consul
	name  string
	index uint64
}

func (watch *watcher) Next() (instances []*registry.ServiceInstance, _ error) {
	entries, meta, err := watch.Health().Service(watch.name, "", true, &api.QueryOptions{WaitIndex: watch.index})
	if err != nil {
		return nil, err
	}
	watch.index = meta.LastIndex
	for _, entry := range entries {
		var endpoints []string
		for scheme, tagged := range entry.Service.TaggedAddresses {
			if !strings.Contains(scheme, "an_ipv") {
				endpoints = append(endpoints, tagged.Address)
			}
		}
		if endpoints == nil {
			endpoints = []string{fmt.Sprintf("http://%s:%d", entry.Service.Address, entry.Service.Port)}
		}
		instances = append(instances, &registry.ServiceInstance{ID: entry.Service.ID, Name: watch.name, Endpoints: endpoints})
	}
	return instances, nil
}

func (*watcher) Stop() error { return nil }
