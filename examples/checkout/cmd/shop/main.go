// Command shop creates its tables, and takes orders over HTTP.
package main

import (
	"context"
	"flag"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"example.com/checkout/orders"
)

func main() {
	address := flag.String("listen", "127.0.0.1:8070", "the address to listen on")
	flag.Parse()
	log := slog.Default()
	log.Error("the shop has stopped", "error", serve(context.Background(), *address, log))
	os.Exit(1)
}

func serve(ctx context.Context, address string, log *slog.Logger) error {
	pool, err := orders.OpenDatabase(ctx)
	if err != nil {
		return err
	}
	defer pool.Close()
	if _, err := pool.Exec(ctx, orders.Schema); err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	log.InfoContext(ctx, "listening", "address", listener.Addr())
	return (&http.Server{Handler: orders.Handler(pool, log), ReadTimeout: 10 * time.Second}).Serve(listener)
}
