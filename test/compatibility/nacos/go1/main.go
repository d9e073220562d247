// A provider and a consumer on the first generation of Nacos' client for Go, which kratos 2 uses. It speaks HTTP, and
// hears of changes through UDP.
package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/nacos-group/nacos-sdk-go/clients"
	"github.com/nacos-group/nacos-sdk-go/clients/naming_client"
	"github.com/nacos-group/nacos-sdk-go/common/constant"
	"github.com/nacos-group/nacos-sdk-go/vo"
)

func main() {
	registry, err := connect(strings.Split(os.Args[len(os.Args)-1], ","))
	if err != nil {
		panic(err)
	}
	if os.Args[1] == "provide" {
		provide(os.Args[2], registry)
	}
	for ; ; time.Sleep(200 * time.Millisecond) {
		consume(registry)
	}
}

func connect(addresses []string) (naming_client.INamingClient, error) {
	var servers []constant.ServerConfig
	for _, address := range addresses {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		number, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return nil, err
		}
		servers = append(servers, *constant.NewServerConfig(host, number))
	}
	folder, err := os.MkdirTemp("", "nacos")
	if err != nil {
		return nil, err
	}
	client := constant.NewClientConfig(
		constant.WithLogDir(folder),
		constant.WithCacheDir(folder),
		constant.WithNotLoadCacheAtStart(true),
		// Otherwise the last provider never leaves.
		constant.WithUpdateCacheWhenEmpty(true),
		constant.WithUsername("any"),
		constant.WithPassword(os.Getenv("TOKEN")),
	)
	return clients.NewNamingClient(vo.NacosClientParam{ClientConfig: client, ServerConfigs: servers})
}

func provide(name string, registry naming_client.INamingClient) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) }))
	instance := vo.RegisterInstanceParam{
		ServiceName: "echo",
		Ip:          "127.0.0.1",
		Port:        uint64(listener.Addr().(*net.TCPAddr).Port),
		Weight:      1,
		Enable:      true,
		Healthy:     true,
		Ephemeral:   true,
	}
	for {
		registered, err := registry.RegisterInstance(instance)
		if registered && err == nil {
			select {}
		}
		time.Sleep(time.Second)
	}
}

func consume(registry naming_client.INamingClient) {
	// It is an error if there are none.
	listed, _ := registry.SelectInstances(vo.SelectInstancesParam{ServiceName: "echo", HealthyOnly: true})
	var names []string
	for _, instance := range listed {
		if name, err := call(instance.Ip, instance.Port); err == nil {
			names = append(names, name)
		}
	}
	sort.Strings(names)
	fmt.Printf("%d listed, answers from %s\n", len(listed), strings.Join(names, " "))
}

func call(ip string, port uint64) (string, error) {
	response, err := http.Get(fmt.Sprintf("http://%s:%d", ip, port))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	name, err := io.ReadAll(response.Body)
	return string(name), err
}
