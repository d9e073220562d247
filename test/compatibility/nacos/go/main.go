// A provider and a consumer on Nacos' client for Go.
package main

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/naming_client"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

func main() {
	options, err := optionsFor(strings.Split(os.Args[len(os.Args)-1], ","))
	if err != nil {
		panic(err)
	}
	if os.Args[1] == "listen" {
		listen(options)
	}
	registry, err := clients.NewNamingClient(options)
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
	for os.Args[1] == "balance" {
		balance(registry)
	}
	for {
		consume(registry)
		time.Sleep(200 * time.Millisecond)
	}
}

// An address that begins with https:// needs the file with its certificate authority in CA_FILE.
func optionsFor(addresses []string) (vo.NacosClientParam, error) {
	var none vo.NacosClientParam
	var servers []constant.ServerConfig
	scheme := "http"
	for _, address := range addresses {
		if strings.HasPrefix(address, "https://") {
			scheme = "https"
		}
		host, port, err := net.SplitHostPort(strings.TrimPrefix(address, "https://"))
		if err != nil {
			return none, err
		}
		number, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return none, err
		}
		servers = append(servers, *constant.NewServerConfig(host, number, constant.WithScheme(scheme)))
	}
	folder, err := os.MkdirTemp("", "nacos")
	if err != nil {
		return none, err
	}
	client := constant.NewClientConfig(
		constant.WithLogDir(folder),
		constant.WithCacheDir(folder),
		constant.WithNotLoadCacheAtStart(true),
		// Otherwise the last provider never leaves.
		constant.WithUpdateCacheWhenEmpty(true),
	)
	if token := os.Getenv("TOKEN"); token != "" {
		client.Username, client.Password = "any", token
	}
	if scheme == "https" {
		client.TLSCfg = *constant.NewTLSConfig(constant.WithCA(os.Getenv("CA_FILE"), ""))
	}
	return vo.NacosClientParam{ClientConfig: client, ServerConfigs: servers}, nil
}

// Prints a configuration each time that it changes.
func listen(options vo.NacosClientParam) {
	registry, err := clients.NewConfigClient(options)
	if err != nil {
		panic(err)
	}
	show := func(_, _, _, content string) { fmt.Println("greeting is " + content) }
	if err := registry.ListenConfig(vo.ConfigParam{DataId: "greeting", Group: "APP", OnChange: show}); err != nil {
		panic(err)
	}
	fmt.Println("listening")
	select {}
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
	// From the second time on, this is what the client was told.
	service, err := registry.GetService(vo.GetServiceParam{ServiceName: "echo"})
	if err != nil {
		fmt.Println(err)
		return
	}
	var names []string
	// The client sorts this slice in place when the next push arrives, which may be between two calls.
	for _, instance := range slices.Clone(service.Hosts) {
		if name, err := call(instance.Ip, instance.Port); err == nil {
			names = append(names, name)
		}
	}
	sort.Strings(names)
	fmt.Printf("%d listed, answers from %s\n", len(service.Hosts), strings.Join(names, " "))
}

// Calls the instance that the client chooses.
func balance(registry naming_client.INamingClient) {
	instance, err := registry.SelectOneHealthyInstance(vo.SelectOneHealthInstanceParam{ServiceName: "echo"})
	if err == nil {
		_, err = call(instance.Ip, instance.Port)
	}
	if err != nil {
		fmt.Println(err)
		time.Sleep(200 * time.Millisecond)
	}
}

// Writes each listed instance back, and notes its listed weight in the metadata `rewritten`.
func rewrite(withMetadata bool, registry naming_client.INamingClient) {
	instances, err := registry.SelectAllInstances(vo.SelectAllInstancesParam{ServiceName: "echo"})
	if err != nil {
		panic(err)
	}
	for _, instance := range slices.Clone(instances) {
		metadata := map[string]string{"version": instance.Metadata["version"], "rewritten": fmt.Sprint(instance.Weight)}
		if withMetadata {
			maps.Copy(metadata, instance.Metadata)
		}
		_, err := registry.UpdateInstance(vo.UpdateInstanceParam{
			ServiceName: "echo",
			Ip:          instance.Ip,
			Port:        instance.Port,
			Weight:      instance.Weight,
			Enable:      instance.Enable,
			Healthy:     instance.Healthy,
			Ephemeral:   instance.Ephemeral,
			Metadata:    metadata,
		})
		if err != nil {
			panic(err)
		}
	}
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
