task_id: refund-4711
workflow: agent
input: {model: main, prompt: "Refund order 4711", tools: [orders.get, payments.refund]}
