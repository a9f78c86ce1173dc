# Work that release 0.2 has left. See the type scenario for the fields, and site.do for the steps.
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
  # "settling". An operator settles that effect, after the upgrade, and the remaining undo follows.
  tools:
    - {name: refund, kind: http, config: {url: $SERVICE, capabilities: {class: none}}}
  before: |
    leasehold tool pause refund --reason test
    reject undoing/card settling/card settling/hotel-undone
    create undoing plan {steps: [
      {id: flight, tool: quick, request: {task: undoing/flight}, compensate: {tool: refund, request: {task: {$ref: "result#/undo"}}}},
      {id: hotel, tool: quick, needs: [flight], request: {task: undoing/hotel}, compensate: {tool: quick, request: {task: {$ref: "result#/undo"}}}},
      {id: card, tool: quick, needs: [hotel], request: {task: undoing/card}}]}
    create settling plan {steps: [
      {id: flight, tool: quick, request: {task: settling/flight}, compensate: {tool: refund, request: {task: {$ref: "result#/undo"}}}},
      {id: hotel, tool: quick, needs: [flight], request: {task: settling/hotel}, compensate: {tool: quick, request: {task: {$ref: "result#/undo"}}}},
      {id: card, tool: quick, needs: [hotel], request: {task: settling/card}}]}
    ended compensate/<settling> failed
    until SELECT FROM leasehold.tool_operations WHERE tool_name = 'refund' HAVING count(*) = 1
    parked compensate/<undoing>
  after: |
    leasehold operation settle <settling:hotel> --external OPS-2 --reason test
    leasehold tool resume refund --reason test
  outcomes:
    compensate/<undoing>: 'succeeded {"skipped": [], "compensated": ["<undoing:hotel>", "<undoing:flight>"]}'
    compensate/<settling>: succeeded
  effects: [undoing/flight, undoing/hotel, undoing/hotel-undone, undoing/flight-undone,
    settling/flight, settling/hotel, settling/flight-undone]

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
      handled patched compensated agent
  outcomes: {unstarted: succeeded}
  effects: [unstarted/charge]
