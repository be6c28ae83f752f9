package kafkaimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/base/plural"
	"cairn/engine/kafka/retry"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/backup/archive"
)

const (
	// idlePause is the shortest time between two rounds that have caught up.
	idlePause = 500 * time.Millisecond
	// outageMax is how long either side may be unavailable while Finish runs.
	outageMax = 2 * time.Minute
	// memberWaitMax exceeds the default session timeout, after which a killed consumer leaves its group.
	memberWaitMax = time.Minute
	// transactionWaitMax exceeds Kafka's default of transaction.max.timeout.ms.
	transactionWaitMax = 16 * time.Minute
	// repeatsMax is how often Finish copies a topic again, and how often it lets the source change
	// while a transaction is open.
	repeatsMax = 5
)

// ErrChangedSince means that the cluster serves clients, but lacks the source's latest changes.
var ErrChangedSince = errors.New("the import is complete, but a client has changed Kafka since, and this cluster lacks that")

// Check asks the cluster whether it can take the source, and adds the answer to the reading's Summary.
// It changes nothing. The Copier continues the cluster's unfinished copy, if there is one.
func (x *Reading) Check(ctx context.Context, post Post, r Reporter) (*Copier, error) {
	c := &Copier{Source: x, cluster: cluster{post: post}, reporter: r, topics: map[string]*topicCopy{}, trimmed: map[string]bool{}}
	check, err := c.cluster.check(ctx, x)
	if err != nil {
		return nil, err
	}
	x.Notes, x.Unknown = append(x.Notes, check.Notes...), append(x.Unknown, check.Unknown...)
	x.Notes = append(x.Notes, "this cluster refuses Kafka clients and stops its connectors until the import has finished; its sinks then read the imported records")
	c.clientNotes = clientNotes(x.protocols, check.Protocols)
	x.Notes = append(x.Notes, c.clientNotes...)
	x.Warnings = addressWarnings(ctx, net.DefaultResolver.LookupHost, slices.Compact(slices.Sorted(slices.Values(x.addresses))), check.Advertised)
	c.batchBytesMax, c.Continues = int64(check.BatchBytesMax), check.Unfinished != nil
	c.SameSelection = c.Continues && strings.HasPrefix(x.cfg.scope(), check.Unfinished.Selection)
	var unselected []string
	for _, t := range check.Topics {
		c.topics[t.Name] = storedCopy(t.ID, check.Unfinished.CompleteAt)
		if slices.Contains(x.names, t.Name) && x.cfg.Topics.choose(t.Name) != chosen && !matchesAny(x.cfg.Topics.Exclude, t.Name) {
			unselected = append(unselected, t.Name)
		}
	}
	x.refuse("this cluster has an unfinished copy of these topics, so select them with --topic, or discard their copies with --exclude-topic", unselected)
	if c.Continues {
		x.Notes = append(x.Notes, "this cluster has an unfinished copy of "+plural.Count(len(check.Topics), "topic")+", which the import continues")
	}
	return c, nil
}

// Follow copies until the context ends, another command takes over, or an error occurs that no retry
// can fix. It calls caughtUp after the first round that has reached the source's offsets.
func (c *Copier) Follow(ctx context.Context, caughtUp func()) error {
	for announced := false; ; {
		var idle bool
		began := time.Now()
		err := c.retry(ctx, 0, func() (err error) { _, idle, err = c.round(ctx, topicSteps); return err })
		if err != nil {
			return err
		}
		if idle && !announced {
			announced = true
			caughtUp()
		}
		// Reading many topics must not keep the source busy.
		if idle && !backoff.Sleep(ctx, min(max(idlePause, time.Since(began)), 2*time.Second)) {
			return ctx.Err()
		}
	}
}

// Finish copies the rest of a source whose clients have stopped, compares both sides, and lets the
// cluster serve clients. It then replaces Source, whose Summary describes the result.
func (c *Copier) Finish(ctx context.Context) error {
	warnings := c.Source.Warnings
	var notes []string
	var final *Reading // non-nil while the outcome of the last request is unknown
	err := c.retry(ctx, outageMax, func() (err error) {
		if final != nil {
			// The marker is gone if that request has succeeded, and the node then only compares.
			if _, err = c.compareTails(ctx, final); errors.Is(err, ErrSuperseded) {
				notes, err = c.cluster.finish(ctx, final, c.manifest(final))
				return err
			} else if err != nil {
				return err
			}
		}
		if final, err = c.settle(ctx); err != nil {
			return err
		}
		notes, err = c.cluster.finish(ctx, final, c.manifest(final))
		return err
	})
	if err != nil {
		return err
	}
	c.Source = final
	final.Warnings = warnings
	final.Notes = slices.Concat(final.Notes, c.notes, notes, c.clientNotes)
	final.note("Kafka has deleted the oldest records of these topics during the copy", slices.Collect(maps.Keys(c.trimmed)))
	for _, t := range c.topics {
		final.Records += t.records
	}
	return final.checkUnchanged(ctx)
}

// settle has the cluster complete the topics, which may take long, and then reads the source once more.
func (c *Copier) settle(ctx context.Context) (*Reading, error) {
	x, err := c.awaitQuiet(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.cluster.settle(ctx, x, c.manifest(x)); err != nil {
		return nil, err
	}
	now, err := x.again(ctx, allSteps)
	if err != nil {
		return nil, err
	}
	if changed := slices.Concat(now.changesSince(x), now.reading); len(changed) > 0 {
		return nil, errChanged(changed)
	}
	return x, nil
}

func errChanged(what []string) error {
	return fmt.Errorf("the source is still in use (changed: %s), so stop its producers and all other clients", plural.List(what))
}

// awaitQuiet copies until the cluster has all of a source that has stayed unchanged (quiet.go), and has
// no open transaction and no consumer. It returns the last reading.
func (c *Copier) awaitQuiet(ctx context.Context) (*Reading, error) {
	var due dueTimes
	for waitingFor, began := "", time.Now(); ; {
		x, caughtUp, err := c.round(ctx, allSteps)
		if err != nil {
			return nil, err
		}
		c.failedAt = time.Time{}
		if err := cmp.Or(c.checkChanges(ctx, x), c.checkRepeats()); err != nil {
			return nil, err
		}
		if caughtUp && due == nil {
			if due, err = c.readDueTimes(ctx, x); err != nil {
				return nil, err
			}
		}
		remaining := due.quietUntil(c.Source.at).Sub(x.at)
		open := x.openTransactions(ctx)
		switch {
		case !caughtUp:
			continue
		case open != "" && time.Since(began) > transactionWaitMax:
			return nil, fmt.Errorf("these transactions do not end: %s; abort them with kafka-transactions.sh", open)
		case open != "":
			if open != waitingFor {
				c.reporter.Event("Waiting for these open transactions to end or time out: " + open)
			}
			waitingFor, remaining = open, idlePause
		case len(x.reading) > 0 && time.Since(began) > memberWaitMax:
			return nil, errors.New("these groups still have members, so stop their consumers: " + plural.List(x.reading))
		case len(x.reading) > 0:
			if groups := plural.List(x.reading); groups != waitingFor {
				c.reporter.Event("Waiting for the members of these groups to stop or time out: " + groups)
				waitingFor = groups
			}
			remaining = idlePause
		case remaining <= 0:
			if same, err := c.compareTails(ctx, x); same || err != nil {
				x.note("these topics are written too rarely to tell whether their producers have stopped, so check that", due.pending(x.at))
				return x, err
			}
		}
		if !backoff.Sleep(ctx, min(remaining, quietTime)) {
			return nil, ctx.Err()
		}
	}
}

// checkChanges fails if a client has changed the source. The end of a transaction changes it too, as
// does a consumer that stops. That starts the quiet time again.
func (c *Copier) checkChanges(ctx context.Context, x *Reading) error {
	changed := x.changesSince(c.Source)
	if len(changed) == 0 {
		return nil
	}
	c.tolerated++
	onlyCommits := len(c.Source.reading) > 0 && !slices.ContainsFunc(changed, func(name string) bool { return !strings.HasPrefix(name, archive.GroupOffsetPrefix) })
	if (!c.Source.hasOpenTransactions() && !onlyCommits) || c.tolerated > repeatsMax {
		if open := x.openTransactions(ctx); open != "" {
			changed = append([]string{"the open transactions " + open}, changed...)
		}
		return errChanged(changed)
	}
	c.Source = x
	return nil
}

func (c *Copier) checkRepeats() error {
	for name, t := range c.topics {
		if t.repeats > repeatsMax {
			return fmt.Errorf("topic %s was copied %d times, and Kafka has changed it each time: raise its delete.retention.ms there", name, t.repeats)
		}
	}
	return nil
}

// compareTails reports whether each partition of the cluster ends with the source's last batch.
func (c *Copier) compareTails(ctx context.Context, x *Reading) (bool, error) {
	c.adopted = false
	if err := c.sendTopics(ctx, x); err != nil {
		return false, err
	}
	for _, p := range c.partitions(x) {
		if p.checkedEpoch < 0 || !p.goalAt.IsZero() {
			return false, nil
		}
	}
	return true, nil
}

// checkUnchanged looks for changes during the last request, which cannot be copied any more.
func (x *Reading) checkUnchanged(ctx context.Context) error {
	var now *Reading
	err := retry.For(retry.Window)(ctx, func() (err error) { now, err = x.again(ctx, allSteps); return err })
	if err != nil {
		x.Notes = append(x.Notes, "Kafka could not be read once more after the comparison: "+err.Error())
	} else if changed := now.changesSince(x); len(changed) > 0 {
		return fmt.Errorf("%w: %s; stop that client, and copy its last records with `cairn consume` and `cairn produce`, "+
			"or import again into a new cluster", ErrChangedSince, plural.List(changed))
	}
	return nil
}

// clientNotes says what clients must change, given the security protocols of the source's listeners
// and of the cluster's.
func clientNotes(used, accepted []string) []string {
	refused := slices.DeleteFunc(slices.Clone(used), func(protocol string) bool { return slices.Contains(accepted, protocol) })
	switch {
	case len(accepted) == 0:
		return []string{"this node accepts no Kafka clients from other machines, because it listens only on loopback"}
	case len(refused) > 0:
		return []string{refusedNote(slices.Compact(slices.Sorted(slices.Values(refused))), accepted)}
	case slices.ContainsFunc(used, func(protocol string) bool { return strings.HasSuffix(protocol, "SSL") }):
		return []string{"clients that use TLS must trust this cluster's certificates: see `cairn client-config`"}
	}
	return nil
}

// refusedNote lists the ways to admit the clients whose security protocols the cluster refuses.
func refusedNote(refused, accepted []string) string {
	note := fmt.Sprintf("Kafka's clients may use %s, but this node accepts only %s from other machines. "+
		"Give those clients the settings that `cairn client-config` prints, or start the nodes with Kafka's `listeners`",
		strings.Join(refused, " or "), strings.Join(accepted, " or "))
	if slices.Contains(refused, settings.Plaintext) {
		note += ". To accept clients without TLS or a login, you can also start the nodes with --anonymous=kafka"
	}
	return note
}
