// The fleet's programs for the protocols on HTTP/1.1: Rollcall's own, Consul's and Eureka's.

package main

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"time"
)

type httpProgram struct {
	client *http.Client
	root   string
}

func connectHTTP(from *net.Dialer, root string) httpProgram {
	return httpProgram{&http.Client{Transport: &http.Transport{DialContext: from.DialContext}}, "http://" + root}
}

func (p httpProgram) open(method, path, body, accept string) (*http.Response, error) {
	request, err := http.NewRequest(method, p.root+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+fleetToken)
	request.Header.Set("Accept", accept)
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := p.client.Do(request)
	if err == nil && response.StatusCode >= 300 {
		text, _ := readAll(response)
		return nil, fmt.Errorf("%s %s: %s %s", method, path, response.Status, text)
	}
	return response, err
}

func (p httpProgram) ask(method, path, body string) error {
	response, err := p.open(method, path, body, "application/json")
	if err == nil {
		_, err = readAll(response)
	}
	return err
}

func readAll(response *http.Response) ([]byte, error) {
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

type nativeProgram struct{ httpProgram }

func connectNative(from *net.Dialer, address string) (program, error) {
	return nativeProgram{connectHTTP(from, address+"/v1")}, nil
}

func (p nativeProgram) register(service, host string) error {
	return p.ask("PUT", "/services/"+service+"/instances/"+host, fmt.Sprintf(`{"host":%q,"port":8080,"ttlMs":30000}`, host))
}

func (p nativeProgram) remove(service, host string) error {
	return p.ask("DELETE", "/services/"+service+"/instances/"+host, "")
}

func (p nativeProgram) renew(service, host string) error {
	return p.ask("POST", "/services/"+service+"/instances/"+host+"/renew", "")
}

func (p nativeProgram) watch(service string, saw func([]byte)) error {
	response, err := p.open("GET", "/watch?service="+service, "", "application/x-ndjson")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	for lines := bufio.NewReader(response.Body); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return err
		}
		saw(line)
	}
}

type consulProgram struct{ httpProgram }

func connectConsul(from *net.Dialer, address string) (program, error) {
	return consulProgram{connectHTTP(from, address+"/v1")}, nil
}

func (p consulProgram) register(service, host string) error {
	const body = `{"ID":%[1]q,"Address":%[1]q,"Name":%q,"Port":8080,"Check":{"TTL":"30s","Status":"passing"}}`
	return p.ask("PUT", "/agent/service/register", fmt.Sprintf(body, host, service))
}

func (p consulProgram) remove(_, host string) error {
	return p.ask("PUT", "/agent/service/deregister/"+host, "")
}

func (p consulProgram) renew(_, host string) error {
	return p.ask("PUT", "/agent/check/pass/service:"+host, "")
}

func (p consulProgram) watch(service string, saw func([]byte)) error {
	for index := "0"; ; {
		response, err := p.open("GET", "/health/service/"+service+"?passing&index="+index, "", "application/json")
		if err != nil {
			return err
		}
		list, err := readAll(response)
		if err != nil {
			return err
		}
		saw(list)
		index = response.Header.Get("X-Consul-Index")
	}
}

type eurekaProgram struct{ httpProgram }

func connectEureka(from *net.Dialer, address string) (program, error) {
	return eurekaProgram{connectHTTP(from, address+"/eureka/apps/")}, nil
}

func (p eurekaProgram) register(service, host string) error {
	return p.ask("POST", service, fmt.Sprintf(`{"instance":{"instanceId":%[1]q,"hostName":%[1]q,"vipAddress":%q,"port":8080}}`, host, service))
}

func (p eurekaProgram) remove(service, host string) error {
	return p.ask("DELETE", service+"/"+host, "")
}
func (p eurekaProgram) renew(service, host string) error { return p.ask("PUT", service+"/"+host, "") }

// It polls one service. For three minutes, `apps/delta` would have the start of the whole fleet.
func (p eurekaProgram) watch(service string, _ func([]byte)) error {
	const every = 30 * time.Second
	for time.Sleep(rand.N(every)); ; time.Sleep(every) {
		if err := p.ask("GET", service, ""); err != nil {
			return err
		}
	}
}
