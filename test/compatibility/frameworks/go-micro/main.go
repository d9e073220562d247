// A provider and a consumer with go-micro and its plugin for etcd (https://github.com/go-micro/plugins).
package main

import (
	"context"
	"fmt"
	"os"
	"sort"
	"strings"
	"time"

	"github.com/go-micro/plugins/v4/registry/etcd"
	"go-micro.dev/v4"
	"go-micro.dev/v4/client"
	"go-micro.dev/v4/registry"
)

func main() {
	addresses := strings.Split(os.Args[len(os.Args)-1], ",")
	options := []micro.Option{micro.Registry(etcd.NewRegistry(registry.Addrs(addresses...), etcd.Auth("any", os.Getenv("TOKEN"))))}
	if os.Args[1] == "provide" {
		provide(os.Args[2], options)
	} else {
		consume(options)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

type Request struct{}
type Answer struct{ Name string }
type Greeter struct{ name string }

func (g *Greeter) Greet(_ context.Context, _ *Request, answer *Answer) error {
	answer.Name = g.name
	return nil
}

func provide(name string, options []micro.Option) {
	service := micro.NewService(append(options,
		micro.Name("greeter"),
		micro.Address("127.0.0.1:0"),
		micro.RegisterTTL(5*time.Second),
		micro.RegisterInterval(2*time.Second))...)
	must(micro.RegisterHandler(service.Server(), &Greeter{name}))
	must(service.Run())
}

func consume(options []micro.Option) {
	caller := micro.NewService(options...).Client()
	for ; ; time.Sleep(200 * time.Millisecond) {
		names := map[string]bool{}
		for range 20 {
			request := caller.NewRequest("greeter", "Greeter.Greet", &Request{}, client.WithContentType("application/json"))
			var answer Answer
			if err := caller.Call(context.Background(), request, &answer); err != nil {
				fmt.Println("failed:", err)
				continue
			}
			names[answer.Name] = true
		}
		var sorted []string
		for name := range names {
			sorted = append(sorted, name)
		}
		sort.Strings(sorted)
		fmt.Printf("%d answer: %s\n", len(sorted), strings.Join(sorted, " "))
	}
}
