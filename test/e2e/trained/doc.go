// Package trained tests the agent workflow with a trained model on llama.cpp. It checks effects, and
// never the model's words.
//
// Ten refund tasks go through each model API, with killed workers, killed servers and a result that
// overflows the context. The test supplies a chat template with tool calls, and two examples in each task.
//
// With SmolLM2-135M-Instruct it takes about 4 CPU minutes on an AMD EPYC. All 30 tasks made a tool call,
// and 18 charges were refunded. The other 12 tasks named one of those again, and their calls were stopped.
// 27 runs answered. The three that overflowed reached max_turns, because the model copies the history
// instead of summarizing it.
//
// # A framework's agent, plain and durable
//
// TestTrainedModel in test/frameworks/eino gives 36 tasks to Eino's ReAct agent, once without Leasehold and once in
// framework.Run, on workflowtest. Both sides have the same two examples, temperature 0, 96 tokens a reply
// and 8 steps. The two tools have a required integer, optional members and an enum. Twelve tasks give each value,
// twelve give one in another form, six omit one, and six need two calls, another tool or none.
//
// A proxy records the server's replies. A slip is a call of an unknown function, or one that does not fit its schema.
// llama-server prevents slips with a grammar, so the tasks also run unconstrained: the proxy then sets tool_choice to none,
// and parses the calls from the text. The test fails if a durable write lacks a required member, or a durable run fails,
// is blocked, or waits without three unusable replies. It does not check that a write is what the task meant.
//
// With the same model and machine, each mode takes about 5 minutes:
//
//	                                     grammar          unconstrained
//	                                     plain  durable   plain  durable
//	runs that answered                   36     36        32     28
//	  with a call in invalid form        0      0         6      6
//	runs that failed                     0      0         4      0
//	runs that needed an operator         -      0         -      8
//	slips                                0      0         12     35
//	  told to the model                  -      0         -      24
//	  repaired                           -      0         -      4
//	writes                               35     35        25     21
//	  without a required member          0      0         1      0
//
// Unconstrained, the same 12 tasks had a slip on both sides. The plain agent failed on three unknown functions and a fraction.
// It executed the other eight: four with an extra member, three with a value outside the enum, and a payment without an amount.
// This model never corrected a slip. So the durable agent removed the four extra members, and waited for an operator in the other tasks.
//
// # Set-up
//
// The tests need llama-server on PATH, and a GGUF file of a ChatML model. The converter is in llama.cpp's
// source, https://github.com/ggml-org/llama.cpp. ONLY=chat selects one API, and ONLY=eino the comparison.
//
//	micromamba create -n llama -c conda-forge 'llama.cpp=9222=cpu*' python=3.12 pytorch-cpu transformers sentencepiece requests
//	micromamba activate llama
//	hf download HuggingFaceTB/SmolLM2-135M-Instruct --local-dir ../smol \
//		config.json generation_config.json model.safetensors tokenizer.json tokenizer_config.json
//	python ../llama.cpp/convert_hf_to_gguf.py ../smol --outtype q8_0 --outfile ../smol.gguf
//	make test-model GGUF=../smol.gguf
package trained
