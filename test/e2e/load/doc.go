// Package load tests real processes under load. A frozen client must not block others, and a killed
// worker and a frozen dispatcher must neither lose nor repeat an effect.
//
// Speed depends on the machine, so the tests only log it. On an idle machine,
// LEASEHOLD_TEST_STRICT=1 also enforces the targets.
package load
