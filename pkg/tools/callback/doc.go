// Package callback encodes, signs and verifies the messages with which a remote
// service reports an operation's outcome.
//
//	POST /callbacks/{operation_id}
//	Leasehold-Tool: payments.charge
//	Leasehold-Timestamp: 1796115650
//	Leasehold-Signature: v1=<hex HMAC-SHA256>
//
//	{"operation_id": "…", "run_id": "…", "outcome": "succeeded", "remote_id": "ch_1", "result": {…}}
//
// The signature covers these lines, joined by newlines. The path is unescaped and
// has no proxy prefix.
//
//	leasehold-callback-v1
//	<tool>
//	<timestamp: seconds since 1970>
//	POST
//	/callbacks/<operation_id>
//	<body>
//
// Verification checks the signature, in constant time, and the timestamp.
// Ambiguous messages are rejected. The ledger, not this package, detects
// duplicates ([Fingerprint]) and checks that the operation belongs to the tool.
package callback
