-- Private functions of the last release that have been renamed.
--
-- They are dropped here, and not in a schema file, because their callers must be replaced in the same transaction. A
-- query that is running at that moment can fail once. So list only functions that are used in polling, where the next
-- poll makes up for the failure.
DROP FUNCTION IF EXISTS leasehold.take_turn, leasehold.lock_by_turns, leasehold.probe_turn, leasehold.suspect_turn, leasehold.order_by_turns;
