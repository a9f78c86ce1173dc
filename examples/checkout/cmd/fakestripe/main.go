// Command fakestripe serves the fake, and prints a line for each payment, refund and fault.
package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"example.com/checkout/fakestripe"
)

func main() {
	address := flag.String("listen", "127.0.0.1:8071", "the address to listen on")
	fake := &fakestripe.Server{Log: os.Stdout}
	flag.IntVar(&fake.LoseEvery, "lose", 0, "lose the response of every Nth write, and throttle the next request")
	flag.DurationVar(&fake.Delay, "delay", 0, "how long each response takes")
	flag.Parse()
	listener, err := new(net.ListenConfig).Listen(context.Background(), "tcp", *address)
	if err == nil {
		fmt.Fprintln(os.Stderr, "listening on", listener.Addr())
		err = (&http.Server{Handler: fake, ReadTimeout: 10 * time.Second}).Serve(listener)
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
