// Providers and consumers on Nacos' client for Go. ../README.md describes the input and the output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/naming_client"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

func main() {
	stops := map[string]context.CancelFunc{}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		switch id := words[1]; words[0] {
		case "provide":
			life, stop := context.WithCancel(context.Background())
			stops[id] = stop
			go func() { provide(life, connect(words[2], words[3]), words[4], words[5]) }()
		case "consume":
			go func() { consume(id, connect(words[2], words[3]), words[4]) }()
		case "stop":
			stops[id]()
		}
	}
}

func connect(registry, token string) naming_client.INamingClient {
	server := netip.MustParseAddrPort(registry)
	client, err := clients.NewNamingClient(vo.NacosClientParam{
		ServerConfigs: []constant.ServerConfig{*constant.NewServerConfig(server.Addr().String(), uint64(server.Port()))},
		ClientConfig: constant.NewClientConfig(
			constant.WithUsername("any"),
			constant.WithPassword(token),
			constant.WithLogDir("log"),
			constant.WithCacheDir("cache"),
			// All clients share that folder.
			constant.WithNotLoadCacheAtStart(true),
			// By default this client ignores an empty list, which would hide the registry's worst result.
			constant.WithUpdateCacheWhenEmpty(true),
		),
	})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func provide(life context.Context, client naming_client.INamingClient, service, address string) {
	defer client.CloseClient()
	own := netip.MustParseAddrPort(address)
	instance := vo.RegisterInstanceParam{
		ServiceName: service,
		Ip:          own.Addr().String(),
		Port:        uint64(own.Port()),
		Weight:      1,
		Enable:      true,
		Healthy:     true,
		Ephemeral:   true,
	}
	for life.Err() == nil {
		if registered, err := client.RegisterInstance(instance); registered && err == nil {
			break
		}
		time.Sleep(time.Second)
	}
	<-life.Done()
}

func consume(id string, client naming_client.INamingClient, service string) {
	show := func(instances []model.Instance, _ error) {
		line := "list " + id
		for _, instance := range instances {
			// The same condition as in the client's SelectInstances.
			if instance.Healthy && instance.Enable && instance.Weight > 0 {
				line += fmt.Sprintf(" %s:%d", instance.Ip, instance.Port)
			}
		}
		fmt.Println(line)
	}
	for client.Subscribe(&vo.SubscribeParam{ServiceName: service, SubscribeCallback: show}) != nil {
		time.Sleep(time.Second)
	}
}
