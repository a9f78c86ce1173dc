package engine

// ResponseLimiter is a workflow whose run fails once its responses add up to more than MaxResponseBytes. The plan workflow is
// one, because its result contains them all.
type ResponseLimiter interface{ MaxResponseBytes() int }

// OneEdition is the reason why the configuration and the test kits refuse an edition other than 2.
const OneEdition = "editions no longer exist, and everything behaves as edition 2 did: follow the steps in CHANGELOG.md, and remove this setting"
