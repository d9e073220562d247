// A provider and a consumer with Kitex (https://www.cloudwego.io/docs/kitex/tutorials/third-party/service_discovery/etcd/).
package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"sort"
	"strings"
	"time"

	"github.com/cloudwego/kitex/client"
	"github.com/cloudwego/kitex/client/genericclient"
	"github.com/cloudwego/kitex/pkg/generic"
	"github.com/cloudwego/kitex/pkg/rpcinfo"
	"github.com/cloudwego/kitex/server"
	"github.com/cloudwego/kitex/server/genericserver"
	etcd "github.com/kitex-contrib/registry-etcd"
)

const idl = `
struct Greeting { 1: string name }
service Greeter { Greeting Greet(1: Greeting greeting) }
`

func main() {
	// Seconds. By default a minute.
	os.Setenv("KITEX_ETCD_REGISTRY_LEASE_TTL", "5")
	provider, err := generic.NewThriftContentProvider(idl, nil)
	must(err)
	greeter, err := generic.JSONThriftGeneric(provider)
	must(err)
	registry := strings.Split(os.Args[len(os.Args)-1], ",")
	if os.Args[1] == "provide" {
		provide(os.Args[2], greeter, registry)
	} else {
		consume(greeter, registry)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

type handler struct{ name string }

func (h *handler) GenericCall(context.Context, string, any) (any, error) {
	return fmt.Sprintf(`{"name": %q}`, h.name), nil
}

func provide(name string, greeter generic.Generic, addresses []string) {
	registry, err := etcd.NewEtcdRegistry(addresses, etcd.WithAuthOpt("any", os.Getenv("TOKEN")))
	must(err)
	must(genericserver.NewServer(&handler{name}, greeter,
		server.WithServerBasicInfo(&rpcinfo.EndpointBasicInfo{ServiceName: "greeter"}),
		server.WithServiceAddr(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}),
		server.WithRegistry(registry),
	).Run())
}

func consume(greeter generic.Generic, addresses []string) {
	resolver, err := etcd.NewEtcdResolver(addresses, etcd.WithAuthOpt("any", os.Getenv("TOKEN")))
	must(err)
	caller, err := genericclient.NewClient("greeter", greeter, client.WithResolver(resolver))
	must(err)
	for ; ; time.Sleep(200 * time.Millisecond) {
		names := map[string]bool{}
		for range 20 {
			answer, err := caller.GenericCall(context.Background(), "Greet", "{}")
			if err != nil {
				fmt.Println("failed:", err)
				continue
			}
			names[strings.Split(answer.(string), `"`)[3]] = true
		}
		var sorted []string
		for name := range names {
			sorted = append(sorted, name)
		}
		sort.Strings(sorted)
		fmt.Printf("%d answer: %s\n", len(sorted), strings.Join(sorted, " "))
	}
}
