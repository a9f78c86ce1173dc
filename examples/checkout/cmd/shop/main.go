// Command shop creates its tables, and takes orders over HTTP.
package main

import (
	"context"
	"flag"
	"log"
	"net"
	"net/http"
	"time"

	"example.com/checkout/orders"
)

func main() {
	address := flag.String("listen", "127.0.0.1:8070", "the address to listen on")
	flag.Parse()
	log.Fatal(serve(context.Background(), *address))
}

func serve(ctx context.Context, address string) error {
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
	log.Println("listening on", listener.Addr())
	return (&http.Server{Handler: orders.Handler(pool), ReadTimeout: 10 * time.Second}).Serve(listener)
}
