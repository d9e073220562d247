// A provider and callers with net/http and google.golang.org/grpc. They know nothing of Rollcall.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const timeout = 3 * time.Second

func main() {
	url := os.Getenv("ORDERS_URL")
	switch os.Args[1] {
	case "provide":
		provide(os.Args[2], os.Args[3])
	case "http":
		keepCalling(withHTTP(url))
	case "grpc":
		keepCalling(withGRPC(os.Getenv("ORDERS_ADDRESS")))
	}
}

// Answers with its name, in HTTP/1.1 and gRPC at one port.
func provide(name, port string) {
	rpc := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if err := stream.RecvMsg(&emptypb.Empty{}); err != nil {
			return err
		}
		return stream.SendMsg(wrapperspb.String(name))
	}))
	server := &http.Server{Addr: "127.0.0.1:" + port, Protocols: &http.Protocols{}}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 {
			rpc.ServeHTTP(w, r)
		} else {
			io.WriteString(w, name)
		}
	})
	stopped, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	fmt.Println("pid", os.Getpid())
	go server.ListenAndServe()
	<-stopped.Done()
	server.Shutdown(context.Background())
}

func keepCalling(call func() (string, error)) {
	for {
		if name, err := call(); err != nil {
			fmt.Println("failed:", err)
		} else {
			fmt.Println("answer from", name)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func withHTTP(url string) func() (string, error) {
	client := &http.Client{Timeout: timeout}
	return func() (string, error) {
		response, err := client.Post(url, "text/plain", strings.NewReader("order"))
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK {
			return "", errors.New(response.Status)
		}
		return string(body), err
	}
}

func withGRPC(address string) func() (string, error) {
	client, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		panic(err)
	}
	return func() (string, error) {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		name := &wrapperspb.StringValue{}
		err := client.Invoke(ctx, "/Orders/Place", &emptypb.Empty{}, name)
		return name.Value, err
	}
}
