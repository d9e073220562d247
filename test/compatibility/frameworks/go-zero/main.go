// A provider and a consumer with go-zero (https://go-zero.dev/docs/tutorials/grpc/server/configuration).
package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"sort"
	"strings"
	"time"

	"github.com/zeromicro/go-zero/core/conf"
	"github.com/zeromicro/go-zero/zrpc"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const etcd = `
Etcd:
  Hosts: [%s]
  Key: greeter.rpc
`

func main() {
	registry := fmt.Sprintf(etcd, os.Args[len(os.Args)-1])
	if token := os.Getenv("TOKEN"); token != "" {
		registry += fmt.Sprintf("  User: any\n  Pass: %s\n", token)
	}
	if os.Args[1] == "provide" {
		provide(os.Args[2], registry)
	} else {
		consume(registry)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func provide(name, registry string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	listener.Close()
	var config zrpc.RpcServerConf
	// At SIGTERM it leaves etcd, and keeps serving for WrapUpTime.
	const shutdown = "Shutdown:\n  WrapUpTime: 10m\n  WaitTime: 11m\n"
	text := fmt.Sprintf("Name: greeter.rpc\nListenOn: %s\n%s%s", listener.Addr(), shutdown, registry)
	must(conf.LoadFromYamlBytes([]byte(text), &config))
	zrpc.MustNewServer(config, func(server *grpc.Server) {
		server.RegisterService(&grpc.ServiceDesc{
			ServiceName: "Greeter",
			HandlerType: (*any)(nil),
			Methods: []grpc.MethodDesc{{
				MethodName: "Greet",
				Handler: func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
					return wrapperspb.String(name), decode(&emptypb.Empty{})
				},
			}},
		}, nil)
	}).Start()
}

func consume(registry string) {
	var config zrpc.RpcClientConf
	// The default balancer gives a slower provider only one call a second.
	must(conf.LoadFromYamlBytes([]byte("BalancerName: round_robin\n"+registry), &config))
	client := zrpc.MustNewClient(config)
	for ; ; time.Sleep(200 * time.Millisecond) {
		names := map[string]bool{}
		for range 20 {
			answer := &wrapperspb.StringValue{}
			if err := client.Conn().Invoke(context.Background(), "/Greeter/Greet", &emptypb.Empty{}, answer); err != nil {
				fmt.Println("failed:", err)
				continue
			}
			names[answer.Value] = true
		}
		var sorted []string
		for name := range names {
			sorted = append(sorted, name)
		}
		sort.Strings(sorted)
		fmt.Printf("%d answer: %s\n", len(sorted), strings.Join(sorted, " "))
	}
}
