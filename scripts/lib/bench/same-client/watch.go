package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// A watcher opens a watch of a service on its own connection, and calls `changed` for each change until `ctx` ends.
type watcher func(ctx context.Context, endpoint, service string, changed func()) error

// prepareWatches opens the watches at the first member. A request registers an instance at the second member, and ends
// when every watch has received it.
func prepareWatches(ctx context.Context, s *system, watches int, run string) (func(worker, i int) error, error) {
	register, err := s.prepare(s.endpoints[1:2], "change", 1, run)
	if err != nil {
		return nil, err
	}
	delivered := make(chan struct{}, watches)
	for range watches {
		if err := s.watch(ctx, s.endpoints[0], "watched-"+run, func() { delivered <- struct{}{} }); err != nil {
			return nil, err
		}
	}
	return func(_, i int) error {
		if err := register(0, i); err != nil {
			return err
		}
		timeout := time.After(30 * time.Second)
		for count := range watches {
			select {
			case <-delivered:
			case <-timeout:
				return fmt.Errorf("the change reached %d of %d watches", count, watches)
			}
		}
		return nil
	}, nil
}

func watchEtcd(ctx context.Context, endpoint, service string, changed func()) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, DialTimeout: 5 * time.Second})
	if err != nil {
		return err
	}
	responses := client.Watch(ctx, "/services/"+service+"/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if first := <-responses; !first.Created {
		return fmt.Errorf("the watch was not created: %v", first.Err())
	}
	go func() {
		defer client.Close()
		for response := range responses {
			for range response.Events {
				changed()
			}
		}
	}()
	return nil
}

// watchRollcall resumes when the member asks for it, which a member with more than its share of clients does.
func watchRollcall(ctx context.Context, endpoint, service string, changed func()) error {
	url := "http://" + endpoint + "/v1/watch?service=" + service
	body, err := openWatch(ctx, url)
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(body)
	for !strings.Contains(lines.Text(), `"type":"snapshot"`) {
		if !lines.Scan() {
			return fmt.Errorf("the watch ended before its snapshot: %v", lines.Err())
		}
	}
	go func() {
		for lines.Scan() {
			var revision int
			if strings.Contains(lines.Text(), `"type":"put"`) {
				changed()
			} else if _, err := fmt.Sscanf(lines.Text(), `{"type":"goaway","revision":%d`, &revision); err == nil {
				body.Close()
				if body, err = openWatch(ctx, fmt.Sprintf("%s&afterRevision=%d", url, revision)); err != nil {
					return
				}
				lines = bufio.NewScanner(body)
			}
		}
		body.Close()
	}()
	return nil
}

func openWatch(ctx context.Context, url string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/x-ndjson")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, fmt.Errorf("the watch was refused: %s", response.Status)
	}
	return response.Body, nil
}
