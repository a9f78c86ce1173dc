// Package trained tests the agent workflow with a trained model on llama.cpp. It checks effects, and
// never the model's words. Run it with `make test-model`.
package trained
