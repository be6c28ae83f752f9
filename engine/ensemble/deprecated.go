package ensemble

import "cairn/engine/ensemble/repair"

// RecoveryZxids is how far a recovery advances the zxid.
//
// Deprecated: use [repair.RecoveryZxids].
const RecoveryZxids = repair.RecoveryZxids
