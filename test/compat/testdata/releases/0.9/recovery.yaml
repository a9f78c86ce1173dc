# A restore holds the calls of every unfinished task, so this scenario has its own database.

- name: half-finished recovery
  # Each task calls its tool after a signal, and all are in the backup. Only the tool "bill" has a lookup.
  #
  #   happened, happened-later  sent in the lost history, and answered before or after the upgrade
  #   stopped, stopped-later    unsent, and answered before or after the upgrade
  #   found                     sent in the lost history, and found before the upgrade
  #   found-later               sent in the lost history, but its signal comes again only after the confirmation
  #   idle                      gets its first signal after the confirmation
  tools:
    # A recovery asks about a call only after its tool's max_request, so these have a short one.
    - {name: ship, kind: http, config: {url: $SERVICE, timeout: 3s, connect_timeout: 1s, capabilities: {class: none, max_request: 3s}}}
    - {name: bill, kind: http, config: {url: $SERVICE, query: {url: $SERVICE}, timeout: 3s, connect_timeout: 1s,
       capabilities: {class: operation_query, max_request: 3s, settle: 1s}}}
  before: |
    create archived plan {steps: [{id: call, tool: ship, request: {task: archived/call}}]}
    archive
  offline: |
    create happened plan {steps: [{id: proceed, signal: proceed}, {id: call, tool: ship, needs: [proceed], request: {task: happened/call}}]}
    create happened-later plan {steps: [{id: proceed, signal: proceed}, {id: call, tool: ship, needs: [proceed], request: {task: happened-later/call}}]}
    create stopped plan {steps: [{id: proceed, signal: proceed}, {id: call, tool: ship, needs: [proceed], request: {task: stopped/call}}]}
    create stopped-later plan {steps: [{id: proceed, signal: proceed}, {id: call, tool: ship, needs: [proceed], request: {task: stopped-later/call}}]}
    create found plan {steps: [{id: proceed, signal: proceed}, {id: call, tool: bill, needs: [proceed], request: {task: found/call}}]}
    create found-later plan {steps: [{id: proceed, signal: proceed}, {id: call, tool: bill, needs: [proceed], request: {task: found-later/call}}]}
    create idle plan {steps: [{id: proceed, signal: proceed}, {id: call, tool: ship, needs: [proceed], request: {task: idle/call}}]}
    backup
    start worker dispatcher reconciler
    proceed happened happened-later found found-later
    ended happened succeeded
    ended happened-later succeeded
    ended found succeeded
    ended found-later succeeded
    stop
    restore
    start worker dispatcher reconciler
    leasehold failover recover --fenced --stopped-for 2h --reason test
    proceed happened stopped happened-later stopped-later found
    call <found:call> succeeded
    questions happened happened-later inputs stopped stopped-later
    answer happened happened
    answer stopped stopped
    questions happened-later inputs stopped-later
    stop
  after: |
    questions happened-later inputs stopped-later
    # An operator may repeat this command, which must keep the answers.
    leasehold failover recover --fenced --stopped-for 2h --reason test
    questions happened-later inputs stopped-later
    answer happened-later happened
    answer stopped-later stopped
    questions inputs
    unsent stopped/call stopped-later/call
    answer inputs repeated
    # The operator misses the lost signal of found-later, so only a lookup stops its repeat.
    questions found-later idle
    answer found-later stopped
    answer idle stopped
    proceed found-later idle
    recovered
  outcomes: {happened: succeeded, happened-later: succeeded, stopped: succeeded, stopped-later: succeeded,
    found: succeeded, found-later: succeeded, idle: succeeded}
  effects: [archived/call, happened/call, happened-later/call, stopped/call, stopped-later/call, found/call, found-later/call, idle/call]
