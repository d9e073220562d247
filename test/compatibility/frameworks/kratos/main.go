// A provider and a consumer with kratos on Consul (https://go-kratos.dev/docs/component/registry). The provider serves
// gRPC and HTTP, and the consumer calls both. The servers, clients and balancers are kratos' own. registry.go is not.
package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/go-kratos/kratos/v3"
	"github.com/go-kratos/kratos/v3/transport/grpc"
	"github.com/go-kratos/kratos/v3/transport/http"
	"github.com/hashicorp/consul/api"
	plain "google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func main() {
	config := api.DefaultConfig()
	config.Address = os.Args[len(os.Args)-1]
	client, err := api.NewClient(config)
	must(err)
	if os.Args[1] == "provide" {
		provide(os.Args[2], consul{client})
	} else {
		consume(consul{client})
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func provide(name string, registry consul) {
	overGrpc := grpc.NewServer(grpc.Address("127.0.0.1:0"))
	overGrpc.RegisterService(&plain.ServiceDesc{
		ServiceName: "Echo",
		HandlerType: (*any)(nil),
		Methods: []plain.MethodDesc{{
			MethodName: "Name",
			Handler: func(_ any, _ context.Context, decode func(any) error, _ plain.UnaryServerInterceptor) (any, error) {
				return wrapperspb.String(name), decode(&emptypb.Empty{})
			},
		}},
	}, nil)
	overHttp := http.NewServer(http.Address("127.0.0.1:0"))
	overHttp.Route("/").GET("/name", func(call http.Context) error { return call.JSON(200, name) })
	must(kratos.New(
		kratos.ID(name), kratos.Name("echo"), kratos.Version("v1"),
		// The first server gives the service its port. So an HTTP consumer fails without the tagged addresses.
		kratos.Server(overGrpc, overHttp), kratos.Registrar(registry),
	).Run())
}

func consume(registry consul) {
	ctx, endpoint := context.Background(), "discovery:///echo"
	overGrpc, err := grpc.NewClient(ctx, grpc.WithEndpoint(endpoint), grpc.WithDiscovery(registry))
	must(err)
	overHttp, err := http.NewClient(ctx, http.WithEndpoint(endpoint), http.WithDiscovery(registry), http.WithBlock())
	must(err)
	calls := []func() (string, error){
		func() (string, error) {
			answer := &wrapperspb.StringValue{}
			err := overGrpc.Invoke(ctx, "/Echo/Name", &emptypb.Empty{}, answer)
			return answer.Value, err
		},
		func() (answer string, err error) {
			err = overHttp.Invoke(ctx, "GET", "/name", nil, &answer)
			return answer, err
		},
	}
	// Each round uses one transport, so a provider that only the other one reaches is missed.
	for round := 0; ; round++ {
		names := map[string]bool{}
		for range 20 {
			if name, err := calls[round%2](); err != nil {
				fmt.Println("failed:", err)
			} else {
				names[name] = true
			}
		}
		fmt.Printf("%d answer: %s\n", len(names), strings.Join(slices.Sorted(maps.Keys(names)), " "))
		time.Sleep(200 * time.Millisecond)
	}
}
