// The fleet's program for Nacos' gRPC. Each message has the name of a type, and its fields in JSON.

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
)

const nacosGrpcOffset = 1000

type rawCodec struct{}

func (rawCodec) Name() string                        { return "proto" }
func (rawCodec) Marshal(message any) ([]byte, error) { return message.([]byte), nil }
func (rawCodec) Unmarshal(data []byte, into any) error {
	*into.(*[]byte) = slices.Clone(data)
	return nil
}

func nacosMessage(kind, fields string) []byte {
	field := func(number protowire.Number, content string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
	}
	token := field(7, field(1, "accessToken")+field(2, fleetToken))
	return []byte(field(2, field(3, kind)+token) + field(3, field(2, fields)))
}

type nacosProgram struct {
	connection *grpc.ClientConn
	lists      chan []byte
}

func connectNacos(from *net.Dialer, address string) (program, error) {
	to := netip.MustParseAddrPort(address)
	connection, err := dialGrpc(from, netip.AddrPortFrom(to.Addr(), to.Port()+nacosGrpcOffset).String())
	if err != nil {
		return nil, err
	}
	stream, err := connection.NewStream(context.Background(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true},
		"/BiRequestStream/requestBiStream", grpc.ForceCodec(rawCodec{}))
	if err != nil {
		return nil, err
	}
	p := nacosProgram{connection, make(chan []byte, 16)}
	stream.SendMsg(nacosMessage("ConnectionSetupRequest", `{"labels":{"source":"sdk","module":"naming"}}`))
	go p.takePushes(stream)
	// The setup has no response, so Nacos' own clients also pause.
	time.Sleep(100 * time.Millisecond)
	if err = p.renew("", ""); err != nil {
		connection.Close()
	}
	return p, err
}

var nacosRequestID = regexp.MustCompile(`"requestId":"\d+"`)

func (p nacosProgram) takePushes(stream grpc.ClientStream) {
	defer close(p.lists)
	for push := []byte{}; stream.RecvMsg(&push) == nil; {
		kind := "ClientDetectionResponse"
		if bytes.Contains(push, []byte("NotifySubscriberRequest")) {
			kind = "NotifySubscriberResponse"
			p.lists <- push
		}
		stream.SendMsg(nacosMessage(kind, fmt.Sprintf(`{"resultCode":200,%s}`, nacosRequestID.Find(push))))
	}
}

func (p nacosProgram) ask(kind, fields string) error {
	var response []byte
	err := p.connection.Invoke(context.Background(), "/Request/request", nacosMessage(kind, fields), &response, grpc.ForceCodec(rawCodec{}))
	if err == nil && !bytes.Contains(response, []byte(`"resultCode":200`)) {
		return fmt.Errorf("%q", response)
	}
	return err
}

func (p nacosProgram) change(kind, service, host string) error {
	return p.ask("InstanceRequest", fmt.Sprintf(`{"type":%q,"serviceName":%q,"instance":{"ip":%q,"port":8080}}`, kind, service, host))
}

func (p nacosProgram) register(service, host string) error {
	return p.change("registerInstance", service, host)
}
func (p nacosProgram) remove(service, host string) error {
	return p.change("deregisterInstance", service, host)
}
func (p nacosProgram) renew(_, _ string) error { return p.ask("HealthCheckRequest", "{}") }

func (p nacosProgram) watch(service string, saw func([]byte)) error {
	if err := p.ask("SubscribeServiceRequest", fmt.Sprintf(`{"serviceName":%q,"subscribe":true,"clusters":""}`, service)); err != nil {
		return err
	}
	for list := range p.lists {
		saw(list)
	}
	return errors.New("the stream has ended")
}
