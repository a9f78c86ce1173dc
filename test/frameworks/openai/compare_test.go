package main

import (
	"context"
	"testing"

	"github.com/openai/openai-go/v4"
	"github.com/openai/openai-go/v4/option"

	"github.com/leasehold/leasehold/internal/testutil/transcripttest"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
	"github.com/leasehold/leasehold/test/frameworks/internal/billingtest"
)

func TestDurableAgentDoesNoWorseThanThePlainOne(t *testing.T) {
	for api, loop := range map[string]func(agent, context.Context, string) (string, error){"responses": agent.respond, "chat": agent.chat} {
		t.Run(api, func(t *testing.T) {
			billingtest.Compare(t, api, func(ctx context.Context, parts billingtest.Parts, stream bool) (string, error) {
				client := openai.NewClient(option.WithAPIKey("unused"), option.WithHTTPClient(parts.Client))
				return loop(agent{billing.Setup{Stream: stream}, client, map[string]tool{
					"pay":    newTool("Pay.", transcripttest.PaymentSchema, parts.Pay),
					"resize": newTool("Resize.", transcripttest.ResizingSchema, parts.Resize),
				}}, ctx, "Settle.")
			})
		})
	}
}
