# shellcheck shell=bash disable=SC2154 # scenario.sh sets run
cp yaml-2 task.yaml
inline 'leasehold task create -f task.yaml --wait'
for field in answer turns usage; do prints "\"$field\""; done

submit asking agent '{model: main, prompt: ask, tools: [orders.get, ask_user]}'
await 'Which card' leasehold run questions
guide 'run signal' "RUN=$run"
reaches asking succeeded
prints 'I read: .*the blue card'

leasehold task create -f yaml-3
guide --wait
prints 'I read: Where is my order'
guide --end
reaches chat-17 succeeded
prints 'I read: Where is my order'

submit paying agent '{model: main, conversation: true, prompt: pay, tools: [pay], approve: [pay]}'
await "$run" leasehold operation list --needs-approval
guide --interrupt chat-17=paying
prints 'Stop, do not pay'
await "$run" leasehold operation list --status cancelled
called 0 'pay .*chat'
reaches paying running

submit limited agent '{model: main, prompt: look up, tools: [orders.get], max_turns: 1}'
await ^limited leasehold run questions
guide limits "RUN=$run"
reaches limited succeeded
