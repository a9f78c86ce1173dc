//go:build suite

package clients_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/test/clients"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = lab.Programs{Extra: []string{clients.Program}, Fast: true}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

func TestInstalledClientsFollowARefund(t *testing.T) {
	t.Parallel()
	repo := clients.Snapshot(t, programs.Root)
	for _, method := range []clients.Method{clients.PythonWheel, clients.PythonGit, clients.NodeTarball, clients.NodeGit} {
		t.Run(method.Name, func(t *testing.T) {
			t.Parallel()
			installed := method.Install(t, repo, repo)
			server := clients.StartServer(t, &programs)
			server.FollowRefund(installed)
			server.ReviewRefunds(installed)
			// The client's submitter has left this task of the operator alone.
			if items, err := server.Client().CancelTasks(t.Context(), "batch=b", client.Actor{Reason: "done"}); len(items) != 1 || items[0].TaskID != "foreign" || err != nil {
				t.Errorf("Go cancels by label: got %v, %v", items, err)
			}
			repeat := client.Signal{TaskID: "chat", Name: "say", Key: "ü/1", Data: []byte(`"hello"`)}
			if got, err := client.Request[string](t.Context(), server.Client(), repeat); got != "1 hello" {
				t.Errorf("Go repeats this client's request: got %q, %v", got, err)
			}
		})
	}
}

func TestTenClientsGetTheirOwnAnswersThroughAWorkersKill(t *testing.T) {
	t.Parallel()
	server := clients.StartServer(t, &programs)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	numbers := make(chan int, 10)
	for i := range cap(numbers) {
		c, text := server.Client(), fmt.Sprint("question-", i)
		go func() {
			answer, err := client.Request[string](ctx, c, client.Signal{
				Name: "say", Key: text, Data: []byte(`"` + text + `"`), Start: &client.NewTask{TaskID: "chat", Workflow: "chat", Input: []byte("0")},
			})
			var number int
			if _, wrong := fmt.Sscanf(answer, "%d "+text, &number); wrong != nil {
				t.Errorf("%s: got %q, %v", text, answer, err)
			}
			numbers <- number
		}()
	}
	var got []int
	for i := range cap(numbers) {
		got = append(got, <-numbers)
		if i == 1 {
			server.ReplaceWorker()
		}
	}
	slices.Sort(got)
	if fmt.Sprint(got) != "[1 2 3 4 5 6 7 8 9 10]" {
		t.Errorf("the answers have the numbers %v", got)
	}
}
