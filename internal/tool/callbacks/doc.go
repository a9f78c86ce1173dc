// Package callbacks serves POST /callbacks/{operation_id}, where tools report outcomes. Package
// pkg/tools/callback defines the message.
//
// A request reaches the database only after the signature of a configured tool is verified. A
// status below 500 means that the message is durably stored or permanently rejected. Each rejection
// gives its reason in the status and in the code of its problem document.
//
// A callback does not change its operation. It is stored as evidence, which a reconciler then acts
// on. There is no rate limit, but a repeated message is stored only once.
package callbacks
