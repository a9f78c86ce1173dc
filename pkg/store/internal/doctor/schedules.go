package doctor

// This check reads the tick's time from the end of the task's id, because the task's row may have been purged.
const scheduleTaskSQL = `
  SELECT s.name, 'its last task is ' || coalesce(s.last_task_id, 'not recorded') FROM leasehold.schedules s
  WHERE s.fired > 0 AND (s.last_task_id IS NULL
    OR right(s.last_task_id, 20) > to_char(s.handled_until AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'))`

const scheduleOverdueSQL = `SELECT s.name, 'was due at ' || s.due_at FROM leasehold.schedules s WHERE s.due_at < now() - $2`

const scheduleFailingSQL = `SELECT s.name, s.error FROM leasehold.schedules s WHERE s.error IS NOT NULL`

const scheduleAheadSQL = `
  SELECT s.name, 'fires nothing until ' || s.handled_until FROM leasehold.schedules s WHERE s.handled_until > now() + $2`

// The patterns are those of cron.CheckDialect that a stored expression can match.
const scheduleDialectSQL = `
  SELECT s.name, s.cron || ' has ' || d.name || ' syntax' FROM leasehold.schedules s
  JOIN (VALUES ('Amazon EventBridge', '^([^ ]+ [^ ]+ [?] [^ ]+ [^ ]+|([^ ]+ ){4}[?]) [^ ]+$'),
               ('Quartz', '^([^ ]+ ){3}[?] [^ ]+ ([^ ]*[,-])?[0-9][^ ]*$')) d(name, pattern) ON s.cron ~ d.pattern`

func scheduleChecks() []Check {
	return []Check{
		{
			Code: "schedule-task", Group: Ledger, Severity: Error,
			Title:   "a schedule's last task is not recorded or belongs to an unhandled tick",
			Meaning: "A schedule and its task are written in one transaction, so one of them was changed directly.",
			Action:  "Find out who wrote to the tables. Delete the schedule and create it again.",
			sql:     scheduleTaskSQL,
		},
		{
			Code: "schedule-overdue", Group: Ledger, Severity: Warning,
			Title:   "a schedule is overdue",
			Meaning: "No reconciler has handled it within the grace period.",
			Action:  "Check that the gate is open and that a reconciler of this version is running.",
			sql:     scheduleOverdueSQL,
		},
		{
			Code: "schedule-failing", Group: Ledger, Severity: Warning,
			Title:   "a schedule cannot create its task",
			Meaning: "Reconcilers retry it every 10 seconds. Other schedules are not affected.",
			Action:  "Fix the cause shown, for example with `leasehold schedule update`.",
			sql:     scheduleFailingSQL,
		},
		{
			Code: "schedule-dialect", Group: Ledger, Severity: Warning,
			Title:   "a schedule's expression has another scheduler's syntax",
			Meaning: "It keeps firing, but its fields or weekday numbers have a different meaning here.",
			Action:  "Read the warning in `leasehold schedule show`, then run `leasehold schedule update --cron`.",
			sql:     scheduleDialectSQL,
		},
		{
			Code: "schedule-ahead", Group: Ledger, Severity: Warning, ByClock: true,
			Title:   "a schedule is ahead of the database clock",
			Meaning: "The clock was set back. Ticks that were already handled do not fire again.",
			Action:  "Wait until the time shown, or delete the schedule and create it again.",
			sql:     scheduleAheadSQL,
		},
	}
}
