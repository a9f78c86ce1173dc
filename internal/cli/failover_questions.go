package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
)

// maxListed is how many operations, tasks or tools are listed under each question.
const maxListed = 10

func (e *env) failoverQuestions() *cobra.Command {
	return &cobra.Command{
		Use: "questions [QUESTION]", Short: "Show what a recovery needs to know from you", Example: `  leasehold failover questions`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return exactArgs("QUESTION")(cmd, args)
		},
		Long: `Show the questions that no lookup can answer after "leasehold failover recover".
The console's inbox has them too. Calls with the same workflow, tool and finding
share a question. Give its id to see all of them, with their whole requests.`,
		RunE: e.withControl(func(ctx context.Context, st *control.Service, args []string) error {
			if len(args) == 0 {
				_, err := e.showQuestions(ctx, st, 0)
				return err
			}
			q, err := st.FindRecoveryQuestion(ctx, args[0], 0)
			if err != nil {
				return err
			}
			if e.output == "json" {
				if err := st.DescribeCalls(ctx, q.Subjects); err != nil {
					return err
				}
				return e.printJSON(q)
			}
			defer e.explainAnswers([]control.RecoveryQuestion{q})
			return e.printRecoveryQuestion(ctx, st, q, true)
		}),
	}
}

func (e *env) failoverAnswer() *cobra.Command {
	var (
		a               control.RecoveryAnswer
		result, results string
		wait            time.Duration
	)
	cmd := &cobra.Command{
		Use: "answer QUESTION ANSWER --reason REASON", Short: "Answer a question of a recovery",
		Example: `  leasehold failover answer QUESTION ANSWER --only order-7 --reason "in the carrier's log"`,
		Args:    exactArgs("QUESTION", "ANSWER"),
		Long: `Answer one of "leasehold failover questions", which explains the answers. An
answer covers only the calls or tasks that the question had when it was shown.
The command then lets the runs go on, and prints the remaining questions. After
--only, the rest of the question has a new id, which is printed last.

"stopped" is another name for the answer not-made-send, and the one in JSON.

Exits with code 4 if the question has changed, or if a call was skipped or needs
a second operator.`,
	}
	cmd.RunE = e.withControl(func(ctx context.Context, st *control.Service, args []string) error {
		a.Answer, a.Actor = args[1], e.by()
		text, err := e.jsonFlag("results", cmp.Or(results, "{}"))
		if err != nil {
			return err
		}
		if json.Unmarshal(text, &a.Results) != nil {
			return usageError{errors.New("--results must be a JSON object whose keys are operation ids")}
		}
		if result != "" {
			if a.Result, err = e.jsonFlag("result", result); err != nil {
				return err
			}
		}
		q, err := st.FindRecoveryQuestion(ctx, args[0], 0)
		if err != nil {
			return err
		}
		subjects, err := a.Select(q)
		if err != nil {
			return err
		}
		decided, err := e.applyAnswer(ctx, st, a, subjects)
		if err != nil {
			return err
		}
		if _, err := e.showQuestions(ctx, st, wait); err != nil {
			return err
		}
		if err := e.sayRest(ctx, st, q, decided); err != nil || len(decided) == len(subjects) {
			return err
		}
		return conflictError{fmt.Errorf("%d of %d were skipped or need a second operator", len(subjects)-len(decided), len(subjects))}
	})
	cmd.Flags().StringArrayVar(&a.Only, "only", nil, "answer only for this task or operation; repeatable")
	cmd.Flags().StringVar(&result, "result", "", "one response for all selected calls that lack one, as JSON or @FILE; refused for several if an undo, plan step or waiting repeat reads it")
	cmd.Flags().StringVar(&results, "results", "", "the services' responses by operation id, as JSON or @FILE; needed if a workflow reads one that no lookup has found")
	cmd.Flags().DurationVar(&wait, "wait", 10*time.Second, "how long to wait for runs and lookups that make no progress")
	return cmd
}

// sayRest says under which id the subjects of q remain that an answer has not decided.
func (e *env) sayRest(ctx context.Context, st *control.Service, q control.RecoveryQuestion, decided []dbquery.Subject) error {
	rest, err := st.RestOf(ctx, q, decided, 0)
	switch left := len(q.Subjects) - len(decided); {
	case err != nil || left == 0 || rest.ID == q.ID:
	case rest.ID == "":
		e.say("the other %d of question %s have changed: see the questions above", left, q.ID)
	default:
		e.say("the other %d of question %s are now question %s", left, q.ID, rest.ID)
	}
	return err
}

// applyAnswer returns the subjects that the answer has decided.
func (e *env) applyAnswer(ctx context.Context, st *control.Service, a control.RecoveryAnswer, subjects []dbquery.Subject) (decided []dbquery.Subject, err error) {
	for done := 0; done < len(subjects); {
		items, err := st.AnswerRecovery(ctx, a, subjects[done:])
		for i, item := range items {
			if item.Outcome == control.OutcomeDecided {
				decided = append(decided, subjects[done+i])
			} else {
				e.say("%s %s: %s", item.Outcome, subjects[done+i].ID, item.Error)
			}
		}
		done += len(items)
		if err != nil {
			return decided, fmt.Errorf("stopped after %d of %d: %w", done, len(subjects), err)
		}
		e.say("answered for %d of %d", len(decided), len(subjects))
	}
	return decided, nil
}

// awaitQuestions waits until no run or lookup of the recovery is pending, or until their number has not fallen
// for the duration wait. Waiting lets one question cover all the calls that are held for the same reason.
func awaitQuestions(ctx context.Context, st *control.Service, wait time.Duration) (control.RecoveryState, error) {
	const pause = 200 * time.Millisecond
	var progressed time.Time
	for fewest, quiet := -1, false; ; loops.Sleep(ctx, pause) {
		state, err := st.ReadRecovery(ctx, 0)
		if err != nil || state.Finished || quiet && state.Pending == 0 {
			return state, err
		}
		lagging, err := st.LaggingFamilies(ctx)
		state.Pending = max(state.Pending, len(slices.DeleteFunc(lagging, func(l dbquery.Lag) bool { return !l.Moves() })))
		quiet = state.Pending == 0
		if fewest < 0 || state.Pending < fewest {
			fewest, progressed = state.Pending, time.Now()
		}
		if err != nil || time.Since(progressed) >= wait {
			return state, err
		}
	}
}

func (e *env) showQuestions(ctx context.Context, st *control.Service, wait time.Duration) (control.RecoveryState, error) {
	state, err := awaitQuestions(ctx, st, wait)
	if err != nil {
		return state, err
	}
	return state, e.printRecoveryState(ctx, st, state)
}

func (e *env) printRecoveryState(ctx context.Context, st *control.Service, state control.RecoveryState) error {
	if e.output == "json" {
		for _, q := range state.Questions {
			if err := st.DescribeCalls(ctx, q.Subjects); err != nil {
				return err
			}
		}
		return e.printJSON(state)
	}
	for _, note := range state.TickNotes() {
		e.printLine(note)
	}
	for _, q := range state.Questions {
		if err := e.printRecoveryQuestion(ctx, st, q, false); err != nil {
			return err
		}
	}
	e.explainAnswers(state.Questions)
	if state.Pending > 0 {
		e.say("%d call(s) or task(s) are still catching up, so more questions may follow. They need workers and reconcilers, "+
			"and each tool's max_request and settle times must pass. A lookup that fails is tried five times", state.Pending)
	}
	if len(state.Behind) > 0 {
		e.say("%d task(s) cannot catch up yet. For the first one's reason: %s", len(state.Behind), e.commandLine("run show "+string(state.Behind[0])))
	}
	if len(state.Questions) == 0 {
		e.sayNextStep(ctx, st)
	}
	return nil
}

func (e *env) printRecoveryQuestion(ctx context.Context, st *control.Service, q control.RecoveryQuestion, whole bool) error {
	brief := func(document json.RawMessage) string {
		const limit = 200
		if !whole && len(document) > limit {
			return fmt.Sprintf("%.*s…", limit, document)
		}
		return string(document)
	}
	e.printLine("")
	e.printLine("Question " + q.ID + ". " + q.Title())
	e.printLine("  " + q.Advice)
	total := len(q.Subjects)
	if !whole {
		q.Subjects = q.Subjects[:min(total, maxListed)]
	}
	err := st.DescribeCalls(ctx, q.Subjects)
	for _, s := range q.Subjects {
		switch s.Kind {
		case dbquery.SubjectCall:
			e.printLine(strings.TrimRight(fmt.Sprintf("    %s  %s  %s  %s", s.Task, s.ID, brief(s.Request), s.RemoteID), " "))
			if s.Found != nil {
				e.printLine("      found: " + brief(s.Found))
			}
			if note := q.ResultNote(s); note != "" {
				e.printLine("      happened " + note)
			}
		case dbquery.SubjectTask:
			e.printLine("    " + s.ID)
		case dbquery.SubjectTool:
			e.printLine("    all further calls to " + s.ID)
		}
	}
	if more := total - len(q.Subjects); more > 0 {
		e.printLine(fmt.Sprintf("    and %d more: %s", more, e.commandLine(nextQuestions+" "+q.ID)))
	}
	if note := q.SharedResultNote(); note != "" {
		e.printLine("  " + note + " Give it with --result JSON.")
	}
	e.printLine("  Answers: " + q.AnswerList())
	return err
}

// explainAnswers prints what each answer means. The command that it shows has only placeholders, so
// that an operator must choose an answer and cannot paste one without thinking.
func (e *env) explainAnswers(questions []control.RecoveryQuestion) {
	if len(questions) == 0 {
		return
	}
	e.printLine("")
	explained := map[string]bool{}
	for _, q := range questions {
		for _, answer := range q.Answers {
			if meaning := q.Meaning(answer); !explained[meaning] {
				e.printLine(fmt.Sprintf("%-14s %s", q.AnswerName(answer), meaning))
				explained[meaning] = true
			}
		}
	}
	e.printLine("")
	e.printLine("Answer in the console's inbox, or with: " + e.commandLine("failover answer QUESTION ANSWER --reason WHY"))
	if !questions[0].IsConfirmation() {
		e.printLine(`If the tasks of a question differ, answer for some with --only TASK. Give responses with --results '{"OPERATION": JSON}'.`)
	}
}
