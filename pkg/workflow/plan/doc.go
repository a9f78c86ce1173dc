// Package plan provides a workflow whose input is a list of tool calls.
//
//	{
//	  "order": 41,
//	  "steps": [
//	    {"id": "charge", "tool": "payments.charge",
//	     "request": {"order": {"$ref": "input#/order"}, "amount": 1250}},
//	    {"id": "ship", "tool": "shop.ship", "needs": ["charge"],
//	     "request": {"payment": {"$ref": "steps.charge#/id"}}}
//	  ]
//	}
//
// A reference to "input#/pointer" or "steps.ID#/pointer" is replaced by the value
// at that JSON Pointer, without rounding numbers. Referring to a step makes it a
// dependency.
//
// The whole plan is validated first. Steps whose dependencies have succeeded are
// registered together, in list order. If one fails, the run waits for the rest of
// that group and then fails, naming the step. But a step that nobody has refused is
// made again if failing could start an undo. The run's result is {"steps": {ID: result}}.
//
// # Step options
//
//   - "approval": true holds the step until an operator approves it.
//   - "effect_version" sets the effect version (default 1).
//   - "compensate" has a "tool" and a "request" that undo the step, in a separate
//     run, if this run fails or is cancelled. The request may refer only to the
//     step's own result, as {"$ref": "result#/id"}.
//   - "on_repeat": "reuse" takes the earlier operation's result if a tool's
//     once_within stops the step. The default, "fail", fails the run.
//   - "follows" is the id of the operation that the step deliberately repeats.
//
// # Signals
//
// A step with "signal" in place of "tool" and "request" waits for that signal. Its
// result is the signal's data. An optional "timeout" fails the run, and an optional
// "question" appears in the inbox. Signal steps run one at a time, when no call is
// ready.
package plan
