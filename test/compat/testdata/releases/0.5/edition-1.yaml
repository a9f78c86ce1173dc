# Work that release 0.5 has left under edition 1. See the type scenario for the fields, and site.do for the steps.
# Its workflows order, resuming and unordered were written with workflow.New.

- name: archived
  # The step archive needs every task to have ended, so the scenarios that use it come first.
  tools:
    - {name: quick, kind: http, config: {url: $SERVICE, capabilities: {class: none, max_request: 1h}}}
    - {name: pay, kind: http, config: {url: $SERVICE, query: {url: $SERVICE}, capabilities: {class: operation_query, max_request: 1m}}}
  before: |
    create archived plan {steps: [{id: call, tool: quick, request: {task: archived/call}}]}
    archive
  after: |
    prints succeeded run show <archived>
    prints archived/call operation show <archived:call>
    create archived plan {steps: [{id: call, tool: quick, request: {task: archived/call}}]}
  effects: [archived/call]

- name: archived with signals and several runs
  before: |
    create chain continued {Rounds: 1}
    signal chain deposit 8
    archive
  after: |
    prints succeeded task show chain
  effects: [chain/balance-8]

- name: archived and purged intents
  # A repeat is stopped although its holder is archived or purged, and a purged task does not run again.
  tools:
    - {name: keyed, kind: http, config: {url: $SERVICE, capabilities: {class: none, intent_key: /task, once_within: 876000h}}}
  before: |
    create kept guarded {Tool: keyed, Intent: kept}
    create erased guarded {Tool: keyed, Intent: erased}
    create purged order 0
    archive
    leasehold archive purge --task erased --reason test
    leasehold archive purge --task purged --reason test
  after: |
    create kept-again guarded {Tool: keyed, Intent: kept}
    create erased-again guarded {Tool: keyed, Intent: erased}
    create purged order 0
  outcomes:
    kept-again: succeeded "repeats <kept:call> with kept"
    erased-again: succeeded "repeats <erased:call>, purged"
  effects: [kept, erased, purged/charge]

- name: finished
  before: |
    create finished order 0
    ended finished succeeded
  after: |
    create finished order 0
  outcomes: {finished: succeeded}
  effects: [finished/charge]

- name: plans
  # One is in its second step, and one has an encrypted field.
  tools:
    - {name: vault, kind: http, data: {request: {/card: encrypt}}, config: {url: $SERVICE, capabilities: {class: none}}}
  before: |
    create plan plan {steps: [
      {id: left, tool: quick, request: {task: plan/left}},
      {id: right, tool: quick, needs: [], request: {task: plan/right}},
      {id: held, tool: pay, needs: [left, right], approval: true, request: {task: plan/held}},
      {id: last, tool: quick, needs: [held], request: {task: plan/last}}]}
    create encrypted plan {steps: [{id: call, tool: vault, approval: true, request: {task: encrypted/, card: "4000056655665556"}}]}
    unapproved plan encrypted
    until SELECT WHERE NOT EXISTS (SELECT FROM leasehold.tool_operations o WHERE strpos(o::text, '4000056655665556') > 0)
  after: |
    approve plan encrypted
  outcomes: {plan: succeeded, encrypted: succeeded}
  effects: [plan/left, plan/right, plan/held, plan/last, encrypted/4000056655665556]

- name: checkpoints
  before: |
    create resuming resuming {}
    approve resuming resuming
    unapproved resuming
  after: |
    approve resuming resuming
  outcomes: {resuming: succeeded 4}
  effects: [resuming/0, resuming/1, resuming/2, resuming/3]

- name: undos of plans
  # Each plan has failed. The last undo of "undoing" is done, and the other is registered. The service has rejected the last undo of
  # "settled" and "settling". An operator settles that effect, before or after the upgrade, and the remaining undo follows.
  tools:
    - {name: refund, kind: http, config: {url: $SERVICE, capabilities: {class: none}}}
  before: |
    leasehold tool pause refund --reason test
    reject undoing/card settled/card settled/hotel-undone settling/card settling/hotel-undone
    create undoing plan {steps: [
      {id: flight, tool: quick, request: {task: undoing/flight}, compensate: {tool: refund, request: {task: {$ref: "result#/undo"}}}},
      {id: hotel, tool: quick, needs: [flight], request: {task: undoing/hotel}, compensate: {tool: quick, request: {task: {$ref: "result#/undo"}}}},
      {id: card, tool: quick, needs: [hotel], request: {task: undoing/card}}]}
    create settled plan {steps: [
      {id: flight, tool: quick, request: {task: settled/flight}, compensate: {tool: refund, request: {task: {$ref: "result#/undo"}}}},
      {id: hotel, tool: quick, needs: [flight], request: {task: settled/hotel}, compensate: {tool: quick, request: {task: {$ref: "result#/undo"}}}},
      {id: card, tool: quick, needs: [hotel], request: {task: settled/card}}]}
    create settling plan {steps: [
      {id: flight, tool: quick, request: {task: settling/flight}, compensate: {tool: refund, request: {task: {$ref: "result#/undo"}}}},
      {id: hotel, tool: quick, needs: [flight], request: {task: settling/hotel}, compensate: {tool: quick, request: {task: {$ref: "result#/undo"}}}},
      {id: card, tool: quick, needs: [hotel], request: {task: settling/card}}]}
    ended compensate/<settled> failed
    ended compensate/<settling> failed
    leasehold operation settle <settled:hotel> --external OPS-1 --reason test
    until SELECT FROM leasehold.tool_operations WHERE tool_name = 'refund' HAVING count(*) = 2
    parked compensate/<settled>
    parked compensate/<undoing>
  after: |
    leasehold operation settle <settling:hotel> --external OPS-2 --reason test
    leasehold tool resume refund --reason test
  outcomes:
    compensate/<undoing>: 'succeeded {"skipped": [], "compensated": ["<undoing:hotel>", "<undoing:flight>"]}'
    compensate/<settled>: succeeded
    compensate/<settling>: succeeded
  effects: [undoing/flight, undoing/hotel, undoing/hotel-undone, undoing/flight-undone,
    settled/flight, settled/hotel, settled/flight-undone, settling/flight, settling/hotel, settling/flight-undone]

- name: signals
  # An invalid, a received and a buffered signal, and an open question. Both keys are still taken after the upgrade.
  before: |
    create signals signals {}
    signal signals deposit `"not a number"`
    signal signals deposit 1 --key received
    signal signals deposit 2 --key buffered
    parked signals proceed
  after: |
    signal signals deposit 1 --key received
    signal signals deposit 2 --key buffered
    signal signals deposit 3
    signal signals proceed "go" --question review
  outcomes: {signals: 'succeeded "1 go [2 3]"'}
  effects: [signals/credit-1, signals/close]

- name: children
  # One child is running, and the parent has not received the result of another.
  before: |
    create parent parent {}
    parked parent child/<parent>/right
    parked child/<parent>/right proceed
    signal child/<parent>/left proceed "early"
    ended child/<parent>/left succeeded
  after: |
    proceed child/<parent>/right
  outcomes: {parent: 'succeeded "40 failed cancelled [early go]"'}
  effects: [parent/close, child/<parent>/left/before, child/<parent>/left/after, child/<parent>/right/before, child/<parent>/right/after]

- name: continued
  # The task is in its third run, with a buffered signal for the fourth.
  before: |
    create continued continued {Rounds: 4}
    signal continued deposit 1
    signal continued deposit 20
    signal continued deposit 300
    signal continued deposit 4000
    parked continued proceed
  after: |
    proceed continued
  outcomes: {continued: succeeded 4321}
  effects: [continued/balance-1, continued/balance-21, continued/balance-321, continued/balance-4321]

- name: concurrency key
  before: |
    create holder gated {}, concurrency_key: account
    parked holder proceed
    create second gated {}, concurrency_key: account
    proceed second
  after: |
    create third gated {}, concurrency_key: account
    proceed third holder
  outcomes: {holder: succeeded "go", second: succeeded "go", third: succeeded "go"}
  effects: &in-turn [holder/before, holder/after, second/before, second/after, third/before, third/after]
  order: [*in-turn]

- name: handled errors
  tools:
    - {name: missing, kind: http, config: {url: $SERVICE/missing, capabilities: {class: none}}}
  before: |
    create handled handled {}
    parked handled proceed
  after: |
    proceed handled
  outcomes: {handled: 'succeeded "sold out: over quota, 3 left, stock, go"'}
  effects: [handled/invoice, handled/close]

- name: select and futures
  before: |
    create select selecting {}
    create futures futures {}
    signal select deposit 7
    parked select proceed
    call <futures:sent> succeeded
    parked futures proceed
  after: |
    leasehold operation approve <select:call> --reason test
    leasehold operation approve <futures:held> --reason test
    proceed futures
  outcomes: {select: succeeded "amount 7 call select/call", futures: succeeded "futures/sent futures/held go"}
  effects: [select/call, futures/sent, futures/held]

- name: patches
  # One run has a marker, and one passed the place before the patch was deployed.
  before: |
    write unpatched
    create unpatched patched {}
    parked unpatched proceed
    remove unpatched
    create patched patched {}
    parked patched proceed
  after: |
    proceed unpatched patched
  outcomes: {unpatched: succeeded "card", patched: succeeded "wallet"}
  effects: [unpatched/card, unpatched/close, patched/wallet, patched/close]

- name: registered undos
  before: |
    create registered compensated quick
    parked registered proceed
  after: |
    proceed registered
  outcomes:
    compensate/<registered>: 'succeeded {"skipped": [], "compensated": ["<registered:hotel>", "<registered:flight>"]}'
  effects: &undone [registered/flight, registered/hotel, registered/hotel-undone, registered/flight-undone]
  order: [*undone]

- name: timeouts
  # The run is inside a timeout and a task deadline. An earlier wait has timed out, and its signal has arrived since.
  before: |
    create timeouts timeouts {}, deadline: "2126-01-01T00:00:00Z"
    parked timeouts proceed
    signal timeouts deposit 9
  after: |
    proceed timeouts
  outcomes: {timeouts: succeeded "go 9"}
  effects: [timeouts/reminder, timeouts/close]

- name: agent
  # It is in its second turn, with a call that needs approval and a question.
  models: [{name: chat, model: chat, base_url: $MODEL}]
  replies:
    agent:
      - {text: Looking., reasoning: Thought 1, calls: [[quick, agent/lookup]]}
      - {text: Refunding., reasoning: Thought 2, calls: [[pay, agent/refund], [ask_user, '{"question": "Which card?"}']]}
  before: |
    create agent agent {model: chat, system: Be brief., prompt: agent, tools: [quick, pay, ask_user], approve: [pay]}
    unapproved agent
  after: |
    approve agent
    parked agent turn-2.call-2
    signal agent turn-2.call-2 `{"answer": "the blue card"}`
    ended agent succeeded {"turns": 3, "usage": {"input_tokens": 300, "output_tokens": 30}, "answer": "Done"}
    told agent 1 `Be brief.` `Thought 1` agent/lookup-undone `Thought 2` agent/refund-undone `the blue card`
  effects: [agent/lookup, agent/refund]

- name: conversations
  # One waits for its second message. The other answers that message, and waits for an approval. The server checks the
  # signatures of the reasoning.
  models:
    - {name: responses, model: responses, api: responses, base_url: $MODEL}
    - {name: anthropic, model: anthropic, api: anthropic, base_url: $MODEL}
  replies:
    idle:
      - {reasoning: Thought 1, calls: [[quick, idle/lookup]]}
      - {reasoning: Thought 2, text: Found it.}
      - {reasoning: Thought 3, calls: [[pay, idle/payment]]}
    busy:
      - {reasoning: Thought 1, calls: [[quick, busy/lookup]]}
      - {reasoning: Thought 2, text: Found it.}
      - {reasoning: Thought 3, calls: [[pay, busy/payment]]}
  before: |
    create idle agent {model: responses, conversation: true, prompt: idle, tools: [quick, pay], approve: [pay]}
    create busy agent {model: anthropic, conversation: true, prompt: busy, tools: [quick, pay], approve: [pay]}
    parked idle message
    parked busy message
    leasehold task say busy `Pay it`
    unapproved busy
  after: |
    leasehold task say idle `Pay it`
    approve busy idle
    leasehold task say idle --end
    leasehold task say busy --end
    ended idle succeeded {"turns": 4, "usage": {"input_tokens": 400, "output_tokens": 40}, "answer": "Done"}
    ended busy succeeded {"turns": 4, "usage": {"input_tokens": 400, "output_tokens": 40}, "answer": "Done"}
    told idle 2 `Thought 1` idle/lookup `Thought 2` `Found it.` `Pay it` `Thought 3` idle/payment
    told busy 1 `Thought 1` busy/lookup `Thought 2` `Found it.` `Pay it` `Thought 3` busy/payment
  effects: [idle/lookup, idle/payment, busy/lookup, busy/payment]

- name: repeats
  # Intents that are derived from the whole request and from an encrypted field, and a repeat that waits behind its holder.
  # A result that echoes an encrypted field is masked.
  tools:
    - {name: whole, kind: http, config: {url: $SERVICE, capabilities: {class: none, once_within: 876000h}}}
    - {name: sealed, kind: http, data: {request: {/task: encrypt}}, config: {url: $SERVICE, capabilities: {class: none, intent_key: /task, once_within: 876000h}}}
  before: |
    create whole guarded {Tool: whole, Intent: whole, Note: "<é>"}
    create sealed guarded {Tool: sealed, Intent: sealed}
    ended whole succeeded "sent"
    ended sealed succeeded "sent"
    create stopped guarded {Tool: sealed, Intent: sealed, Pause: true}
    parked stopped proceed
    create turn guarded {Tool: keyed, Intent: turn, Held: true}
    unapproved turn
    create behind guarded {Tool: keyed, Intent: turn}
    parked behind
  after: |
    create whole-again guarded {Tool: whole, Intent: whole, Note: "<é>"}
    create sealed-again guarded {Tool: sealed, Intent: sealed}
    proceed stopped
    unsent turn
    approve turn
  outcomes:
    whole-again: succeeded "repeats <whole:call> with whole"
    sealed-again: succeeded "repeats <sealed:call> with ***"
    stopped: succeeded "repeats <sealed:call> with ***"
    turn: succeeded "sent"
    behind: succeeded "repeats <turn:call> with turn"
  effects: [whole, sealed, turn]

- name: published values
  before: |
    create quoting quoting 900
    parked quoting proceed
  after: |
    prints 450 run show quoting
    proceed quoting
  outcomes: {quoting: succeeded "go"}

- name: holds
  # A call awaits approval, and another of its task is for the same order. The approval of a third expires while no dispatcher runs.
  tools:
    - {name: ordered, kind: http, config: {url: $SERVICE, capabilities: {class: none, intent_key: /order}}}
  before: |
    create twice plan {steps: [
      {id: call, tool: ordered, approval: true, request: {task: twice/call, order: a}},
      {id: again, tool: ordered, needs: [], request: {task: twice/again, order: a}}]}
    create expired plan {steps: [{id: call, tool: ordered, approval: true, request: {task: expired/call, order: b}}]}
    held <twice:call> approval
    held <twice:again> intent
    unapproved expired
  offline: |
    leasehold operation approve <expired:call> --valid-for 1s --reason test
    until SELECT FROM leasehold.tool_operations WHERE operation_id = '<expired:call>' AND approved_until < now()
  after: |
    # Older calls are claimed first, so those that are unsent after this one were passed over.
    create probe plan {steps: [{id: call, tool: ordered, request: {task: probe/call, order: c}}]}
    ended probe succeeded
    unsent twice/call twice/again expired/call
    leasehold operation approve <twice:call> --reason test
    leasehold operation approve <twice:again> --reason test
    leasehold operation approve <expired:call> --reason test
  outcomes: {twice: succeeded, expired: succeeded}
  effects: [probe/call, twice/call, twice/again, expired/call]

- name: undo of a child
  # Edition 1 has undone a cancelled run at the same time as its child, whose undo is half done.
  tools:
    - {name: release, kind: http, config: {url: $SERVICE, capabilities: {class: none}}}
  before: |
    leasehold tool pause release --reason test
    create trip trip release
    parked child/<trip>/stay proceed
    leasehold run cancel <trip> --reason test
    until SELECT FROM leasehold.tool_operations WHERE tool_name = 'release'
  after: |
    leasehold tool resume release --reason test
  outcomes: {trip: cancelled, compensate/<trip>: 'succeeded {"skipped": [], "compensated": ["<trip:car>"]}'}
  effects: [trip/car, child/<trip>/stay/flight, child/<trip>/stay/hotel,
    child/<trip>/stay/hotel-undone, child/<trip>/stay/flight-undone, trip/car-undone]

- name: agents in mid-reply
  # Edition 1 has started the three writes of each reply together. The second awaits approval.
  replies:
    approved: [{calls: [[quick, approved/1], [pay, approved/2], [quick, approved/3]]}]
    denied: [{calls: [[quick, denied/1], [pay, denied/2], [quick, denied/3]]}]
  before: |
    create approved agent {model: chat, prompt: approved, tools: [quick, pay], approve: [pay]}
    create denied agent {model: chat, prompt: denied, tools: [quick, pay], approve: [pay]}
    unapproved approved denied
    call <denied:turn-1.call-3> succeeded
  after: |
    leasehold operation deny <denied:turn-1.call-2> --reason test
    approve approved
  outcomes: {approved: succeeded, denied: succeeded}
  effects: [approved/1, approved/2, approved/3, denied/1, denied/3]

- name: bound arguments and sub-agents
  # A held call has a bound argument, which the next reply's call must get too. Another agent has read the report of a failed sub-agent.
  tools:
    - {name: orders.get, kind: http, config: {url: $SERVICE, capabilities: {class: none}},
       input_schema: {type: object, properties: {task: {type: string}}, required: [task]}}
  replies:
    bound: [{calls: [[orders_get, bound/chosen]]}, {calls: [[orders_get, bound/chosen-again]]}]
    boss: [{calls: [[clerk, '{"prompt": "clerk"}']]}, {calls: [[pay, boss/rest]]}]
    clerk: [{calls: [[quick, clerk/first]]}, {status: 400}]
  before: |
    create bound agent {model: chat, prompt: bound, tools: [orders.get], approve: [orders.get], bind: {task: bound/fixed}}
    create boss agent {model: chat, prompt: boss, tools: [quick, pay], approve: [pay], agents: {clerk: {description: A clerk., tools: [quick]}}}
    unapproved bound boss
  after: |
    approve bound boss bound
    ended boss succeeded
    told boss 1 `quick {"task": "clerk/first"} (took effect)`
  outcomes: {bound: succeeded}
  effects: [bound/fixed, bound/fixed, clerk/first, boss/rest]

- name: interrupts
  # The conversation has withdrawn a call, and has answered the interrupt.
  replies:
    interrupted: [{calls: [[pay, interrupted/withdrawn]]}]
  before: |
    create interrupted agent {model: chat, conversation: true, prompt: interrupted, tools: [pay], approve: [pay]}
    unapproved interrupted
    leasehold task say interrupted Stop --interrupt
    until SELECT FROM leasehold.run_journal WHERE run_id = '<interrupted>' AND step_id = 'turn-2.reply'
    parked interrupted message
  after: |
    leasehold task say interrupted Bye --end
    ended interrupted succeeded
    told interrupted 1 withdrawn Stop Bye

- name: Python
  # Calls without ids, futures, handled errors, undos, a timeout, an agent at the held call of its second turn, and streamed replies.
  python:
    workflows: [py_derived, py_child, py_futures, py_timeouts, py_errors, py_undo, py_agent, py_streams]
    tools:
      - {name: sign, config: {capabilities: {approval: true}}}
      - {name: issue, data: {request: {/card: encrypt}}}
      - {name: charge, config: {capabilities: {class: operation_query, intent_key: /intent, once_within: 876000h}}}
  replies:
    py-agent:
      - {reasoning: Thought 1, calls: [[send, '{"intent": "py-agent/notice"}']]}
      - {reasoning: Thought 2, calls: [[sign, '{"intent": "py-agent/contract"}']]}
    chat-before: [{text: "Re:chat-before"}]
    chat-after: [{text: "Re:chat-after"}]
    responses-before: [{text: "Re:responses-before"}]
    responses-after: [{text: "Re:responses-after"}]
    anthropic-before: [{text: "Re:anthropic-before"}]
    anthropic-after: [{text: "Re:anthropic-after"}]
  before: |
    create py-derived py_derived null
    create py-futures py_futures null
    create py-errors py_errors null
    create py-undo py_undo null
    create py-timeouts py_timeouts 3153600000
    create py-agent py_agent null
    create py-streams py_streams null
    unapproved py-derived py-agent
    parked py-futures proceed
    parked child/<py-futures>/child proceed
    parked py-errors proceed
    parked py-undo proceed
    parked py-timeouts proceed
    parked py-streams proceed
    signal py-timeouts deposit "late"
  after: |
    proceed py-errors py-futures child/<py-futures>/child py-undo py-timeouts py-streams
    approve py-derived py-agent
    leasehold operation approve <py-futures:held> --reason test
    ended py-agent succeeded "Done"
    told py-agent 1 `Thought 1` py-agent/notice `Thought 2` py-agent/contract
    ended py-streams succeeded ["chat-before", "responses-before", "anthropic-before", "chat-after", "responses-after", "anthropic-after"]
    told chat-before 0
    ended py-futures succeeded ["left", "right", "py-futures/sent", "py-futures/held", "go"]
    ended py-errors succeeded
      ["before-read KeyError", "refuse failed_final sold out", "before-child failed", "charge py-errors/before True",
      "after-read KeyError", "refuse failed_final sold out", "after-child failed", "charge py-errors/before True"]
    logged reads.log before after left right
  outcomes:
    py-derived: succeeded ["True", "py-derived/contract"]
    py-timeouts: succeeded ["deposit timed out", "go"]
    compensate/<py-undo>: succeeded
  effects: [py-derived/ticket, py-derived/equal, py-derived/equal, py-derived/equal, py-derived/contract,
    py-futures/sent, py-futures/held, py-errors/before, py-errors/after, py-agent/notice, py-agent/contract,
    py-undo/car, py-undo/car-undone, py-undo/flight, py-undo/hotel, py-undo/hotel-undone, py-undo/flight-undone]
  order: [[py-undo/car-undone, py-undo/hotel-undone, py-undo/flight-undone]]

- name: steps in another order
  # Without strict replay, the code could take its steps in any order. Now the run blocks before it sends anything new.
  offline: |
    write reversed
    start worker
    create unordered unordered {}
    unapproved unordered
    stop
    remove reversed
  after: |
    approve unordered
    blocked unordered
    unsent unordered/a
    leasehold run continue <unordered> --reason test
    approve unordered
  outcomes: {unordered: succeeded 2}
  effects: [unordered/a, unordered/b]

- name: misfit call
  # Edition 1 did not enforce input_schema. The schema is first reported after the run began, so the call is held and does not fail.
  tools:
    - {name: checked, kind: http, input_schema: {type: object, required: [amount]}, config: {url: $SERVICE, capabilities: {class: none}}}
  before: |
    create misfit misfit {}
    parked misfit proceed
  after: |
    proceed misfit
    held <misfit:call> rule
    unsent misfit/call
    write amended.json {"task": "misfit/amended", "amount": 1}
    leasehold operation amend <misfit:call> --request amended.json --reason test
  outcomes: {misfit: succeeded "sent"}
  effects: [misfit/amended]

- name: unknown call
  # The response is lost while no reconciler runs.
  offline: |
    start worker dispatcher
    lose unknown/call
    create unknown plan {steps: [{id: call, tool: pay, request: {task: unknown/call}}]}
    call <unknown:call> unknown
    create sleeping order 15000
    until SELECT FROM leasehold.run_queue WHERE run_id = '<sleeping>' AND NOT ready
    stop
  outcomes: {unknown: succeeded, sleeping: succeeded}
  effects: [unknown/call, sleeping/charge]

- name: short waits
  # A timer and a timeout end while no worker runs. Their signals arrive after that, and would win if the waits started again.
  offline: |
    start worker
    create timer timer {}
    create expiring expiring {}
    parked timer proceed
    parked expiring proceed
    stop
    until SELECT FROM leasehold.run_journal HAVING max(created_at) < now() - interval '16 s'
    signal timer proceed "late"
    signal expiring proceed "late"
  outcomes: {timer: succeeded "timer", expiring: succeeded "expired"}
  effects: [timer/timer-won, expiring/expired]

- name: unread interrupt
  # No worker has seen the interrupt, which follows the approval of the call that it withdraws.
  replies:
    unread: [{calls: [[pay, unread/withdrawn]]}]
  before: |
    create unread agent {model: chat, conversation: true, prompt: unread, tools: [pay], approve: [pay]}
    unapproved unread
  offline: |
    approve unread
    leasehold task say unread Stop --interrupt --end
  after: |
    ended unread succeeded
    told unread 1 withdrawn Stop

- name: schedule
  offline: |
    write schedule.yaml {workflow: continued, input: {}}
    leasehold schedule create often --cron `@every 2s` --overlap skip -f schedule.yaml
  after: |
    fired often
    leasehold schedule pause often --reason test

- name: unstarted task and run export
  offline: |
    create unstarted order 0
    export order resuming plan gated signals parent continued selecting timer timeouts expiring futures
      handled patched compensated agent guarded quoting
  outcomes: {unstarted: succeeded}
  effects: [unstarted/charge]
