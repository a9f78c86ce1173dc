package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tracing"
)

const (
	// maxLost lost replies of one turn fail the run, because each may have been paid for.
	maxLost = 25

	retryBase     = time.Second
	retryCap      = time.Minute
	maxRetryAfter = time.Hour
	// After longOutage backoffs, about a quarter of an hour, the cap rises to slow the journal's growth.
	longOutage   = 25
	longRetryCap = 5 * time.Minute

	// lostOutputTokens is the least output that a lost reply is assumed to have had.
	lostOutputTokens = 1000
)

// imagesRejected is the failure of a request whose images the server does not take. The call is
// repeated with a note in their place.
const imagesRejected ErrorKind = "images_rejected"

// aboutImages matches the errors of servers without vision. Some send them with status 500.
var aboutImages = regexp.MustCompile(`(?i)image|multi-?modal`)

// retries is what the failed calls of a turn mean for the next one. A round tries the model and then
// each fallback. A backoff separates rounds.
type retries struct {
	// fallback is the model to call, or "" for the first of a round.
	fallback string
	// transient reports that a model of this round may recover.
	transient    bool
	rounds, lost int
}

// prepareRetry does what a failed reply has decided.
func (a *agent) prepareRetry(ctx context.Context, backoffStep protocol.StepID, reply Reply, tried *retries) error {
	switch {
	case reply.Failure == ReasoningRejected:
		a.history.rewrite(Message.withoutExtra)
	case reply.Failure == imagesRejected:
		a.history.rewrite(func(m Message) Message {
			if !a.mayDropImages(m) {
				return m
			}
			return m.withoutImages("the model's server refused the request with images")
		})
	case reply.NextModel != "":
		tried.fallback, tried.transient = reply.NextModel, tried.transient || reply.Failure != Rejected
	case reply.RetryMS > 0:
		*tried = retries{rounds: tried.rounds + 1, lost: tried.lost}
	default:
		return nil // a worker has stopped during the call
	}
	if reply.Failure == Lost {
		tried.lost++
	}
	if reply.RetryMS == 0 {
		return nil
	}
	return a.run.Sleep(ctx, backoffStep, time.Duration(reply.RetryMS)*time.Millisecond)
}

// mayDropImages is false for the prompt of a task, which is better failed than answered without its images.
func (a *agent) mayDropImages(m Message) bool {
	return len(m.Images) > 0 && (m.Role == RoleTool || a.in.Conversation)
}

// isFinal reports whether the call has failed and nothing is left to try.
func (r Reply) isFinal() bool { return r.Failure == Rejected && r.NextModel == "" }

// modelName returns the model to call. A fallback that another worker chose may not exist on this one.
func (a *agent) modelName(tried retries) string {
	if a.cfg.Models[tried.fallback] != nil {
		return tried.fallback
	}
	return a.in.Model
}

// fallbackOf returns the model that follows name in a round, or "".
func (a *agent) fallbackOf(name string) string {
	var round []string
	for next := a.in.Model; a.cfg.Models[next] != nil && !slices.Contains(round, next); next = a.cfg.Fallbacks[next] {
		round = append(round, next)
	}
	if i := slices.Index(round, name) + 1; i > 0 && i < len(round) {
		return round[i]
	}
	return ""
}

// callModel makes one request. It returns an error only if the attempt must end.
func (a *agent) callModel(ctx context.Context, step protocol.StepID, turn int, req request, tried retries) (reply Reply, err error) {
	name := a.modelName(tried)
	model := a.cfg.Models[name]
	info := infoOf(model)
	issuer := name + "/" + info.API + "/" + info.Name

	question, stop := Request{Tools: a.functions}, func() {}
	if req.Compacts > 0 {
		question = a.history.summaryRequest(req)
	} else {
		question.Messages = a.history.messages(issuer)
		question.OnText, stop = streamText(ctx, step, a.anyTool(Tool.hasPolicy))
	}
	defer stop()
	defer stepctx.LendSlot(ctx)()
	traced, span := tracing.Chat(ctx, tracing.ChatRequest{
		Agent: Name, TaskID: a.run.TaskID(), Provider: cmp.Or(info.Provider, "custom"), Model: cmp.Or(info.Name, name),
	})
	defer span.End()

	if resp, failed := model.Complete(traced, question); failed != nil {
		failure, ok := errors.AsType[*ModelError](failed)
		if !ok {
			failure = &ModelError{Kind: Lost, Message: failed.Error()}
		}
		span.ChatFailed(string(failure.Kind))
		reply, err = a.failedReply(req, a.reclassify(ctx, *failure, question), tried), context.Cause(ctx)
	} else {
		span.ChatReplied(tracing.ChatResponse{
			ID: resp.ID, Model: resp.Model, FinishReason: resp.FinishReason,
			InputTokens: resp.Usage.InputTokens, OutputTokens: resp.Usage.OutputTokens,
		})
		if reply, err = a.checkReply(turn, req, resp, tried); resp.Message.hasExtra() {
			reply.Issuer = issuer
		}
	}
	if name != a.in.Model {
		reply.Fallback = name
	}
	return reply, err
}

// reclassify decides whether the run can wait, or repeat the request without its images or reasoning.
func (a *agent) reclassify(ctx context.Context, failure ModelError, question Request) ModelError {
	switch {
	case failure.Kind == Rejected && failure.Account && (a.in.Conversation || stepctx.Edition(ctx) >= 2):
		failure.Kind = Unavailable
	case failure.Kind == ReasoningRejected && !slices.ContainsFunc(question.Messages, Message.hasExtra):
		failure.Kind = Rejected
	case failure.Kind != Rejected && failure.Kind != Unavailable, !aboutImages.MatchString(failure.Message):
	case a.history.has(a.mayDropImages):
		failure.Kind = imagesRejected
	}
	return failure
}

func (a *agent) lostReply(req request, cause string) Reply {
	usage := Usage{InputTokens: req.InputTokens, OutputTokens: max(a.longestReply, lostOutputTokens)}
	return Reply{Failure: Lost, Error: cause, Usage: usage, Estimated: true}
}

// failedReply decides what follows a failed call.
func (a *agent) failedReply(req request, failure ModelError, tried retries) Reply {
	reply := Reply{Failure: failure.Kind, Error: shorten(failure.Message, maxProblemBytes)}
	switch failure.Kind {
	case ContextFull, ReasoningRejected, imagesRejected:
		return reply
	case Rejected, Unavailable:
	case Lost:
		fallthrough
	default:
		if reply = a.lostReply(req, reply.Error); tried.lost+1 >= maxLost {
			reply.Failure, reply.Error = Rejected, fmt.Sprintf("%d calls in a row failed: %s", maxLost, reply.Error)
			return reply
		}
	}
	if reply.NextModel = a.fallbackOf(a.modelName(tried)); reply.NextModel != "" || reply.Failure == Rejected && !tried.transient {
		return reply
	}
	if reply.Failure == Rejected { // a misconfigured fallback must not turn an outage into a failed run
		reply.Failure = Unavailable
	}
	limit := retryCap
	if tried.rounds >= longOutage {
		limit = longRetryCap
	}
	reply.RetryMS = max(backoff.Delay(retryBase, limit, tried.rounds+1), min(failure.RetryAfter, maxRetryAfter), time.Millisecond).Milliseconds()
	return reply
}
