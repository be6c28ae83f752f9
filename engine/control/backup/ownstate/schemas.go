package ownstate

import "cairn/engine/ensemble/znode"

// SchemaGapPath exists in a cluster whose schema registry must skip IDs because of a restore. Each
// restore sets it to an empty JSON object, which the registry replaces with the IDs that it skips.
// No backup has this znode.
const SchemaGapPath = znode.PathCairn + "/skipped-schema-ids"
