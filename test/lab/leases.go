package lab

import "time"

// LeaseWatch records every lease update, with the time that the lease had left by the database
// clock.
type LeaseWatch struct{ w *World }

// WatchLeases starts recording lease updates. It uses a trigger, so it misses none.
func (w *World) WatchLeases() LeaseWatch {
	w.T.Helper()
	w.Exec(`
		CREATE SCHEMA watch;
		CREATE TABLE watch.lease (run_id uuid, owner text, epoch bigint, remaining interval, at timestamptz);
		CREATE FUNCTION watch.note() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
		BEGIN
			INSERT INTO watch.lease VALUES
				(new.run_id, new.owner, new.epoch, new.expires_at - clock_timestamp(), clock_timestamp());
			RETURN NULL;
		END $$;
		CREATE TRIGGER zz_watch AFTER UPDATE ON leasehold.worker_leases
			FOR EACH ROW WHEN (new.owner IS NOT NULL) EXECUTE FUNCTION watch.note()`)
	return LeaseWatch{w}
}

func (l LeaseWatch) Written() int64 { return l.w.Number(`SELECT count(*) FROM watch.lease`) }

// Outside counts the leases whose length differed from ttl by more than tolerance.
func (l LeaseWatch) Outside(ttl, tolerance time.Duration) int64 {
	return l.w.Number(`SELECT count(*) FROM watch.lease WHERE abs(extract(epoch FROM remaining) - $1) > $2`,
		ttl.Seconds(), tolerance.Seconds())
}
