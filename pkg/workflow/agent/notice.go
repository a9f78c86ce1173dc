package agent

import "context"

// notice is the answer that tells the user what the model has not read.
type notice string

const (
	messageRefused notice = "(the model refused the request)"
	messageTooLong notice = "(the message is too long for the model, which has not read it)"
	resultsRefused notice = "(the model refused its latest calls or their results, and has stopped. " +
		"Your next message continues without their content)"
	historyRefused notice = "(the model refused the earlier part of this conversation, and has stopped. " +
		"Your next message continues without that part, so repeat the instructions that still apply)"
	everythingRefused notice = "(the model refused both the earlier and the newest part of this conversation, and has stopped. " +
		"Your next message continues without them, so repeat the instructions that still apply)"
)

// tellUser returns an answer without calls, which tells the user what the model has refused to read. It replaces the
// model's own response, which was written without that content and might make calls on a guess.
func (p *probe) tellUser(ctx context.Context) (Response, *ModelError) {
	switch {
	case p.answerSchema != nil:
		return p.tellInSchema(ctx)
	case p.accepted.notice == messageRefused && p.refusal != nil:
		return *p.refusal, nil // its text may give the reason
	}
	return Response{Message: Message{Content: string(p.accepted.notice)}}, nil
}

// tellInSchema has the model write the notice, because only it can write an answer that fits answer_schema. An answer
// that does not fit is requested again, like a lost one. The usual further turn to correct it would let the model make
// calls.
func (p *probe) tellInSchema(ctx context.Context) (Response, *ModelError) {
	resp, failure := p.ask(ctx, Request{Messages: []Message{
		{Role: RoleSystem, Content: p.history.system},
		{Role: RoleUser, Content: "Give your final answer now. It must tell the user this: " + string(p.accepted.notice)},
	}})
	if failure != nil {
		return resp, failure
	}
	if endingOf(resp) != complete || p.checkAnswer(resp.Message.Content, false) != "" {
		return resp, &ModelError{Kind: Lost, Message: "the answer that reports refused content does not fit answer_schema"}
	}
	return Response{Message: Message{Content: resp.Message.Content}, Usage: resp.Usage}, nil
}
