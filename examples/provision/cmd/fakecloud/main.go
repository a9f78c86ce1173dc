// Command fakecloud serves the fake, and prints a line for each change and fault.
package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"example.com/provision/fakecloud"
)

func main() {
	address := flag.String("listen", "127.0.0.1:8072", "the address to listen on")
	options := fakecloud.Options{Log: os.Stdout, Now: time.Now}
	flag.DurationVar(&options.Boot, "boot", 20*time.Second, "the longest time that a server takes to boot")
	flag.DurationVar(&options.Action, "action", 3*time.Second, "how long a volume takes to change")
	flag.DurationVar(&options.Delete, "delete", 0, "how long a server takes to disappear")
	flag.DurationVar(&options.Delay, "delay", 200*time.Millisecond, "how long each response takes")
	flag.IntVar(&options.PerSecond, "rate", 40, "throttle the requests beyond this many in a second")
	flag.IntVar(&options.LoseEvery, "lose", 0, "lose the response of every Nth write")
	flag.Parse()
	listener, err := new(net.ListenConfig).Listen(context.Background(), "tcp", *address)
	if err == nil {
		fmt.Fprintln(os.Stderr, "listening on", listener.Addr())
		err = (&http.Server{Handler: fakecloud.New(options), ReadTimeout: 10 * time.Second}).Serve(listener)
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
