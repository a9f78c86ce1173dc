package client_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/store"
)

func ExampleClient_CreateSchedule() {
	ctx := context.Background()
	c, err := client.New("https://console.example.org", client.WithToken(os.Getenv("LEASEHOLD_TOKEN")))
	if err != nil {
		fmt.Println(err)
		return
	}
	err = c.CreateSchedule(ctx, client.NewSchedule{
		Name: "nightly", Cron: "30 2 * * *", TimeZone: "Europe/Berlin", Overlap: store.OverlapSkip,
		Task: client.NewTask{Workflow: "report"}, Deadline: time.Hour,
		Replace: true, // a later deploy can change the definition
	}, client.Actor{Reason: "daily sales report"})
	if err != nil {
		fmt.Println(err)
	}
}
