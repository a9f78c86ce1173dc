package shop

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"

	"github.com/leasehold/leasehold/pkg/tools/functool"
)

var undo = functool.Define("undo", functool.Options{}, func(ctx context.Context, done intent) (intent, error) {
	return post(ctx, intent{Task: done.Task + "-undone"})
})

// post has an effect at the URL in SERVICE.
func post(ctx context.Context, in intent) (intent, error) {
	status, err := send(ctx, http.MethodPost, in)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("status %d", status)
	}
	return in, err
}

func send(ctx context.Context, method string, in intent) (status int, err error) {
	body, err := json.Marshal(in)
	if err != nil {
		return 0, err
	}
	req, err := http.NewRequestWithContext(ctx, method, os.Getenv("SERVICE"), bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	req.Header.Set("X-Operation-Id", functool.IdempotencyKey(ctx))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}
