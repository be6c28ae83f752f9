package reader

import (
	"fmt"

	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
)

// A topic was deleted or created again, and the connector cannot tell whether it had read all
// records of the old topic. It reads a new topic of that name from the start. Grade: bad.
const codeInputReplaced task.Code = "input-replaced"

// Harm is what has happened to a task's input. The reader has raised the incident for it.
type Harm struct {
	// Lost counts the unread records that were deleted.
	Lost hold.Loss
	// Rewound means that offsets which the task has read may hold other records now.
	Rewound bool
	// Cause describes the event. It is empty if nothing has happened.
	Cause string
}

func (r *Reader[P]) raise(code task.Code, effect task.Effect, records int64, text string) {
	r.Env.Log.Warn(text, "code", code, "records", records)
	r.Env.Incident(task.Incident{Code: code, Effect: effect, Records: records, Text: text})
}

func (r *Reader[P]) deleted(loss hold.Loss, cause string) Harm {
	if loss.Deleted && !loss.Exact {
		r.raise(codeInputReplaced, task.Gap, 0, cause+", and may have had unread records")
	}
	if loss.Records > 0 {
		r.raise(task.CodeInputDeleted, task.Dropped, loss.Records, cause+", including unread records")
		r.Env.Settle(task.Outcome{Inputs: loss.Records, Dropped: loss.Records})
	} else if !loss.Deleted {
		return Harm{}
	}
	return Harm{Lost: loss, Cause: cause}
}

// recreated is for a topic without an ID.
func (r *Reader[P]) recreated(c *Cursor) Harm {
	loss := hold.Loss{Records: max(c.Latest-c.At.Offset, 0), Deleted: true}
	harm := r.deleted(loss, fmt.Sprintf("%s was deleted and created again", c))
	harm.Rewound = true
	return harm
}

func (r *Reader[P]) truncated(c *Cursor, from, to int64, exact bool) Harm {
	cause := fmt.Sprintf("the log of %s was cut back from offset %d to %d", c, from, to)
	if !exact {
		cause += " or earlier"
	}
	cause += fmt.Sprintf(", and reading continues at %d; the target keeps the records that the log has lost", to)
	r.raise(task.CodeInputTruncated, task.Gap, from-to, cause)
	return Harm{Rewound: true, Cause: cause}
}

func (r *Reader[P]) overshot(c *Cursor, to int64) Harm {
	if !c.At.configured() {
		return r.truncated(c, c.At.Offset, to, false)
	}
	r.Env.Log.Warn("the position is beyond the end of the partition", "partition", c.String(), "offset", c.At.Offset, "next", to)
	return Harm{Rewound: true}
}

// Resumed reports records that may be repeated because of a restore.
func (r *Reader[P]) Resumed(repeated int64) {
	if repeated > 0 {
		r.raise(task.CodeRestoreRepeated, task.Repeated, repeated, "the original cluster may have delivered the records that were waiting at the time of the backup")
	}
}
