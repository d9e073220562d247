// Calls a service over gRPC, which finds it through xDS, with google.golang.org/grpc.
package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	_ "google.golang.org/grpc/xds"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func main() {
	client, err := grpc.NewClient(os.Args[len(os.Args)-1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		panic(err)
	}
	for os.Args[1] == "balance" {
		call(client)
	}
	for {
		var answers []string
		for range 8 {
			answers = append(answers, call(client))
		}
		slices.Sort(answers)
		fmt.Println("answers from", strings.Join(slices.Compact(answers), " "))
		time.Sleep(100 * time.Millisecond)
	}
}

// The name that the provider answers with, or the error.
func call(client *grpc.ClientConn) string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	name := &wrapperspb.StringValue{}
	if err := client.Invoke(ctx, "/Names/Get", &emptypb.Empty{}, name); err != nil {
		return status.Convert(err).Message()
	}
	return name.Value
}
