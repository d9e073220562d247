// Providers and consumers on go-zero's discovery for etcd. ../README.md describes the input and the output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/zeromicro/go-zero/core/discov"
	"github.com/zeromicro/go-zero/core/logx"
)

func main() {
	// Both libraries would log each failed call of each client.
	logx.Disable()
	os.Setenv("ETCD_CLIENT_DEBUG", "error")
	wrapRoundRobin()
	watchLeases()
	stops := map[string]context.CancelFunc{}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		switch id := words[1]; words[0] {
		case "provide":
			life, stop := context.WithCancel(context.Background())
			stops[id] = stop
			go provide(life, endpoints(id, words[2], words[3]), words[4], words[5])
		case "consume":
			go consume(id, endpoints(id, words[2], words[3]), words[4])
		case "stop":
			stops[id]()
		}
	}
}

// go-zero shares one client among equal endpoints. The path makes them differ, and etcd's client ignores it.
func endpoints(id, registry, token string) []string {
	urls := []string{"http://" + registry + "/" + id}
	discov.RegisterAccount(urls, "any", token)
	return urls
}

func provide(life context.Context, endpoints []string, service, address string) {
	publisher := discov.NewPublisher(endpoints, service, address)
	defer publisher.Stop()
	for life.Err() == nil && publisher.KeepAlive() != nil {
		time.Sleep(time.Second)
	}
	<-life.Done()
}

func consume(id string, endpoints []string, service string) {
	subscriber, err := discov.NewSubscriber(endpoints, service)
	for err != nil {
		time.Sleep(time.Second)
		subscriber, err = discov.NewSubscriber(endpoints, service)
	}
	// The first list must not be printed after a newer one.
	var order sync.Mutex
	show := func() {
		order.Lock()
		defer order.Unlock()
		fmt.Println("list", id, strings.Join(subscriber.Values(), " "))
	}
	subscriber.AddListener(show)
	show()
}
