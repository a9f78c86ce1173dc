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

// tellInSchema asks the model to write the notice, because only the model can write an answer that fits answer_schema. An
// answer that does not fit counts as a lost reply, and is requested again. It is not corrected in a further turn, as other
// answers are, because the model could call tools in that turn.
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
