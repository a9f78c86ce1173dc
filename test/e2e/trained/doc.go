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
// # Set-up
//
// The test needs llama-server on PATH, and a GGUF file of a ChatML model. The converter is in llama.cpp's
// source, https://github.com/ggml-org/llama.cpp. ONLY=chat selects one API.
//
//	micromamba create -n llama -c conda-forge 'llama.cpp=9222=cpu*' python=3.12 pytorch-cpu transformers sentencepiece requests
//	micromamba activate llama
//	hf download HuggingFaceTB/SmolLM2-135M-Instruct --local-dir ../smol \
//		config.json generation_config.json model.safetensors tokenizer.json tokenizer_config.json
//	python ../llama.cpp/convert_hf_to_gguf.py ../smol --outtype q8_0 --outfile ../smol.gguf
//	make test-model GGUF=../smol.gguf
package trained
