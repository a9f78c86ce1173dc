# Work that release 0.1 has left. See the type scenario for the fields, and site.do for the steps.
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

- name: unstarted task
  offline: |
    create unstarted order 0
  outcomes: {unstarted: succeeded}
  effects: [unstarted/charge]
