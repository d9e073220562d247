// A registry for kratos on Consul's Go client, in place of kratos' module contrib/registry/consul. It uses the same
// form: each endpoint is a tagged address, and a service without any has one HTTP endpoint at its address and port.
package main

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/go-kratos/kratos/v3/registry"
	"github.com/hashicorp/consul/api"
)

type consul struct{ *api.Client }

func (client consul) Register(_ context.Context, instance *registry.ServiceInstance) error {
	service := &api.AgentServiceRegistration{
		ID: instance.ID, Name: instance.Name, Meta: instance.Metadata, Tags: []string{"version=" + instance.Version},
		TaggedAddresses: map[string]api.ServiceAddress{},
	}
	for _, endpoint := range instance.Endpoints {
		address, err := url.Parse(endpoint)
		must(err)
		port, err := strconv.Atoi(address.Port())
		must(err)
		if service.Address == "" {
			service.Address, service.Port = address.Hostname(), port
		}
		service.TaggedAddresses[address.Scheme] = api.ServiceAddress{Address: endpoint, Port: port}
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
			if !slices.Contains([]string{"lan_ipv4", "wan_ipv4", "lan_ipv6", "wan_ipv6"}, scheme) {
				endpoints = append(endpoints, tagged.Address)
			}
		}
		if endpoints == nil && entry.Service.Address != "" && entry.Service.Port != 0 {
			endpoints = []string{fmt.Sprintf("http://%s:%d", entry.Service.Address, entry.Service.Port)}
		}
		instances = append(instances, &registry.ServiceInstance{
			ID: entry.Service.ID, Name: entry.Service.Service, Metadata: entry.Service.Meta, Endpoints: endpoints,
		})
	}
	return instances, nil
}

func (*watcher) Stop() error { return nil }
