// A provider and a consumer on HashiCorp's client. The provider has an HTTP check, which the cluster runs.
package main

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"sort"
	"strings"
	"time"

	"github.com/hashicorp/consul/api/v2"
)

func main() {
	registry, err := api.NewClient(&api.Config{Address: os.Args[len(os.Args)-1]})
	if err != nil {
		panic(err)
	}
	if os.Args[1] == "provide" {
		provide(os.Args[2], registry)
	}
	if os.Args[1] == "rewrite" {
		rewrite(os.Args[2] == "with-metadata", registry)
		return
	}
	for index := uint64(0); ; {
		index = consume(registry, index)
	}
}

func provide(name string, registry *api.Client) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) }))
	service := &api.AgentServiceRegistration{
		ID:      name,
		Name:    "echo",
		Address: "127.0.0.1",
		Port:    listener.Addr().(*net.TCPAddr).Port,
		Check: &api.AgentServiceCheck{
			HTTP:                           "http://" + listener.Addr().String(),
			Interval:                       "1s",
			Timeout:                        "1s",
			DeregisterCriticalServiceAfter: "1m",
		},
	}
	for registry.Agent().ServiceRegister(service) != nil {
		time.Sleep(time.Second)
	}
	select {}
}

// Waits up to 200 ms for a change, and returns the index for the next time.
func consume(registry *api.Client, index uint64) uint64 {
	query := &api.QueryOptions{WaitIndex: index, WaitTime: 200 * time.Millisecond}
	listed, meta, err := registry.Health().Service("echo", "", true, query)
	if err != nil {
		fmt.Println(err)
		time.Sleep(200 * time.Millisecond)
		return 0
	}
	var names []string
	for _, entry := range listed {
		if name, err := call(entry.Service); err == nil {
			names = append(names, name)
		}
	}
	sort.Strings(names)
	fmt.Printf("%d listed, answers from %s\n", len(listed), strings.Join(names, " "))
	return meta.LastIndex
}

// Writes each listed instance back, and notes its listed weight in the metadata `rewritten`.
func rewrite(withMetadata bool, registry *api.Client) {
	listed, _, err := registry.Health().Service("echo", "", true, nil)
	if err != nil {
		panic(err)
	}
	for _, entry := range listed {
		service := entry.Service
		metadata := map[string]string{"version": service.Meta["version"], "rewritten": fmt.Sprint(service.Weights.Passing)}
		if withMetadata {
			maps.Copy(metadata, service.Meta)
		}
		err := registry.Agent().ServiceRegister(&api.AgentServiceRegistration{
			ID:      service.ID,
			Name:    service.Service,
			Address: service.Address,
			Port:    service.Port,
			Weights: &service.Weights,
			Meta:    metadata,
		})
		if err != nil {
			panic(err)
		}
	}
}

func call(service *api.AgentService) (string, error) {
	response, err := http.Get(fmt.Sprintf("http://%s:%d", service.Address, service.Port))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	name, err := io.ReadAll(response.Body)
	return string(name), err
}
