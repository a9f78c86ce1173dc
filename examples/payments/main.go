// Command payments is an example of a service that Leasehold calls. It is a separate process with
// its own durable ledger, and knows nothing about Leasehold.
//
// Every request and every effect is written to the ledger before anything else happens. POST
// /charges and /refunds are idempotent by their Idempotency-Key, and POST /shipments by the id in
// its body. All three can be queried, even after kill -9 and a restart.
//
// POST /notifications has no such guarantees: each request is an effect, and it cannot be queried.
// The service has no authentication, and POST /faults injects faults. Use it only for
// demonstrations and tests.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	addr := flag.String("addr", "127.0.0.1:8090", "address to listen on; port 0 takes a free one")
	path := flag.String("ledger", "payments.jsonl", "file of the durable ledger")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *addr, *path); err != nil {
		fmt.Fprintln(os.Stderr, "payments:", err)
		os.Exit(1)
	}
}

// run serves until ctx ends. It prints its address to standard output.
func run(ctx context.Context, addr, path string) (err error) {
	ledger, err := OpenLedger(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ledger.Close()) }()

	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	service := NewService(ledger, slog.New(slog.NewJSONHandler(os.Stderr, nil)))
	server := &http.Server{
		Handler:           service.Handler(),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		// A fault can hold a response for a minute.
		WriteTimeout:   2 * time.Minute,
		IdleTimeout:    time.Minute,
		MaxHeaderBytes: 16 << 10,
	}

	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	fmt.Printf("listening on http://%s\n", listener.Addr())

	select {
	case err := <-served:
		return fmt.Errorf("serve: %w", err)
	case <-ctx.Done():
	}
	service.faults.clear()
	deadline, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := server.Shutdown(deadline); err != nil {
		return fmt.Errorf("shut down: %w", err)
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve: %w", err)
	}
	return nil
}
