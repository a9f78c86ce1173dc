// Command say sends a message to the chat, and prints the answer. SERVER and TOKEN name the console's API.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/client"
)

func main() {
	if err := say(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func say(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: say KEY TEXT")
	}
	c, err := client.New(os.Getenv("SERVER"), client.WithToken(os.Getenv("TOKEN")))
	if err != nil {
		return err
	}
	text, err := json.Marshal(args[1])
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	chat := client.NewTask{TaskID: "chat-1", Workflow: "chat", Input: []byte(`{"customer": "ann"}`)}
	answer, err := client.Request[string](ctx, c, client.Signal{Start: &chat, Name: "say", Data: text, Key: args[0]})
	if err != nil {
		return err
	}
	fmt.Println(answer)
	return nil
}
