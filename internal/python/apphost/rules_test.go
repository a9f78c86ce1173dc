package apphost_test

import (
	"fmt"
	"testing"
)

// failRuleReads makes the worker's first n reads of the data rules fail, as on an overloaded database.
func failRuleReads(n int) func(*settings) {
	return func(s *settings) {
		s.sql = fmt.Sprintf(`
			CREATE SEQUENCE leasehold.rule_reads;
			ALTER FUNCTION leasehold.rules_in_force RENAME TO stored_rules;
			CREATE FUNCTION leasehold.rules_in_force() RETURNS jsonb LANGUAGE plpgsql SECURITY DEFINER AS $$
			BEGIN
			  IF nextval('leasehold.rule_reads') <= %d THEN RAISE query_canceled; END IF;
			  RETURN leasehold.stored_rules();
			END $$`, n)
	}
}

func TestFailedReadOfTheRulesDoesNotChangeADerivedID(t *testing.T) {
	setup(t, failRuleReads(2)).execution().play(`
		> {"op":"call","ref":1,"name":"pay","value":{"a":1},"start":true}
		< {"op":"reply","ref":1,"id":"pay:015abd7f5c:1"}`)
}

func TestFailedReadOfTheRulesDoesNotLetAnUndoCopyASecret(t *testing.T) {
	s := setup(t, failRuleReads(4))
	s.execution().play(`
		> {"op":"call","ref":1,"id":"a","name":"login","value":{},"start":true,"undo":{"tool":"refund","request":{},"copies":["password"]}}
		< closed`)
	s.awaitBlocked("entry of refund .* field /password")
	s.wantCalls()
}
