// Command desk is an example third-party service for the adapter to call. It knows nothing about
// Leasehold and keeps its tickets in memory.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
)

type ticket struct{ id, mark string }

type desk struct {
	mu      sync.Mutex // guards all below
	tickets map[string]ticket
	lose    int
}

func main() {
	listen := flag.String("listen", "127.0.0.1:7777", "address")
	lose := flag.Int("lose", 0, "how many answers get lost after a ticket was opened")
	flag.Parse()
	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	log := slog.New(slog.NewTextHandler(os.Stdout, nil))
	log.Info("desk is open", "address", listener.Addr().String())
	d := &desk{tickets: map[string]ticket{}, lose: *lose}
	for {
		conn, err := listener.Accept()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		go func() {
			defer conn.Close()
			line, err := bufio.NewReader(conn).ReadString('\n')
			if err != nil {
				return
			}
			line = strings.TrimSuffix(line, "\n")
			answer := d.answer(strings.SplitN(line, " ", 4))
			log.Info("exchange", "line", line, "answer", answer)
			if answer != "" {
				_, _ = fmt.Fprintln(conn, answer)
			}
		}()
	}
}

// answer returns the response to a request, or "" to simulate a lost response.
func (d *desk) answer(words []string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(words) < 2 {
		return "NO what is it about?"
	}
	found, taken := d.tickets[words[1]]
	switch {
	case words[0] == "FIND" && taken:
		return "DONE " + found.id + " " + found.mark
	case words[0] == "FIND":
		return "NONE"
	case taken:
		return "TAKEN " + found.id + " " + found.mark
	case words[0] != "OPEN" || len(words) != 4:
		return "NO what is it about?"
	case !strings.Contains(words[3], `"title"`):
		return "NO a ticket needs a title"
	}
	opened := ticket{fmt.Sprintf("T-%d", len(d.tickets)+1), words[2]}
	d.tickets[words[1]] = opened
	if d.lose > 0 {
		d.lose--
		return ""
	}
	return "DONE " + opened.id + " " + opened.mark
}
