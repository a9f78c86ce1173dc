models:
  - {name: main, api: chat, model: scripted, base_url: "http://127.0.0.1:8099/v1"}
console: {listen: "127.0.0.1:8088", tokens_file: tokens}
