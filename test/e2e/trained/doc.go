// Package trained tests the agent workflow with a trained model on llama.cpp. It checks effects, and
// never the model's words. Run it with `make test-model`; test/README.md has the set-up.
//
// Ten refund tasks go through each model API, with killed workers, killed servers and a result that
// overflows the context. The test supplies a chat template with tool calls, and two examples in each task.
//
// With SmolLM2-135M-Instruct it takes about 4 CPU minutes on an AMD EPYC. All 30 tasks made a tool call,
// and 18 charges were refunded. The other 12 tasks named one of those again, and their calls were stopped.
// 27 runs answered. The three that overflowed reached max_turns, because the model copies the history
// instead of summarizing it.
package trained
