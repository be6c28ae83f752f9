package ensemble

import "cairn/engine/ensemble/repair"

// RecoveryZxids is the amount by which Recover advances the zxid.
//
// Deprecated: use [repair.RecoveryZxids].
const RecoveryZxids = repair.RecoveryZxids
