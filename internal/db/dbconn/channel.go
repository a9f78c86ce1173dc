package dbconn

// ChannelProgress is the channel on which the store tells consoles of runs that have ended, have begun
// to wait for an event, or have new text. A run is named by the HintName of its id.
const ChannelProgress = "leasehold_progress"
