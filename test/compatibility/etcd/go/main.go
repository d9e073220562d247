// Providers and a consumer that find each other with etcd's client for Go: by gRPC's name resolver
// (https://etcd.io/docs/v3.6/dev-guide/grpc_naming/) and by the recipes of the package concurrency.
package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"sort"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"go.etcd.io/etcd/client/v3/naming/resolver"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
)

const service = "compatibility/go"

func main() {
	registry, err := clientv3.New(clientv3.Config{
		Endpoints:   strings.Split(os.Args[len(os.Args)-1], ","),
		DialTimeout: 5 * time.Second,
		Username:    "any",
		Password:    os.Getenv("TOKEN"),
	})
	must(err)
	switch os.Args[1] {
	case "provide":
		provide(os.Args[2], registry)
	case "lead":
		lead(os.Args[2], registry)
	default:
		consume(registry)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Answers health checks, with its name in a header.
func provide(name string, registry *clientv3.Client) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	server := grpc.NewServer(grpc.UnaryInterceptor(
		func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			_ = grpc.SetHeader(ctx, metadata.Pairs("name", name))
			return next(ctx, request)
		}))
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	go server.Serve(listener)

	manager, err := endpoints.NewManager(registry, service)
	must(err)
	address := listener.Addr().String()
	for ; ; time.Sleep(time.Second) {
		session, err := concurrency.NewSession(registry, concurrency.WithTTL(3))
		if err == nil {
			endpoint := endpoints.Endpoint{Addr: address}
			err = manager.AddEndpoint(registry.Ctx(), service+"/"+address, endpoint, clientv3.WithLease(session.Lease()))
		}
		if err != nil {
			fmt.Println(err)
			continue
		}
		<-session.Done()
	}
}

func consume(registry *clientv3.Client) {
	manager, err := endpoints.NewManager(registry, service)
	must(err)
	builder, err := resolver.NewBuilder(registry)
	must(err)
	connection, err := grpc.NewClient("etcd:///"+service,
		grpc.WithResolvers(builder),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"round_robin": {}}]}`))
	must(err)
	client := grpc_health_v1.NewHealthClient(connection)
	for ; ; time.Sleep(200 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		listed, err := manager.List(ctx)
		if err != nil {
			fmt.Println(err)
			cancel()
			continue
		}
		names := map[string]bool{}
		for range 2 * len(listed) {
			var header metadata.MD
			if _, err := client.Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.Header(&header)); err == nil {
				names[header.Get("name")[0]] = true
			}
		}
		cancel()
		var sorted []string
		for name := range names {
			sorted = append(sorted, name)
		}
		sort.Strings(sorted)
		fmt.Printf("%d listed, answers from %s\n", len(listed), strings.Join(sorted, " "))
	}
}

// Waits until it is elected, and then works under a lock.
func lead(name string, registry *clientv3.Client) {
	session, err := concurrency.NewSession(registry, concurrency.WithTTL(3))
	must(err)
	must(concurrency.NewElection(session, "election").Campaign(context.Background(), name))
	must(concurrency.NewMutex(session, "lock").Lock(context.Background()))
	fmt.Println(name, "leads")
	<-session.Done()
}
