package ledger

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"sync"

	"cairn/engine/servicekit/expiry"
	"cairn/engine/services/connect/task"
)

// DeadLettered is the effect of CodeDeadLetters.
const DeadLettered task.Effect = "dead-lettered"

// The codes of dead letters.
const (
	// Records were written to the connector's dead letter topic. Their headers give the reasons.
	// Grade: bad.
	CodeDeadLetters task.Code = "dead-letters"
	// At least 10 % of about the last 100 inputs became dead letters. That usually means a wrong
	// setting or a changed format. Grade: bad.
	CodeDeadLetterShare task.Code = "dead-letter-share"
)

const (
	// decay is the weight that earlier inputs keep with each new one. A window of inputs instead of
	// time treats a sensor that reports hourly like a fast one.
	decay = 0.99
	// shareHigh is the share of dead letters that is a finding, if they weigh deadMin or more.
	shareHigh = 0.1
	deadMin   = 4.5
)

// Account is the book of a task in memory. It implements task.Ledger, and is safe for concurrent use.
type Account struct {
	changed chan struct{}

	mu   sync.Mutex // protects the fields below; nothing is called while it is held
	book Book
	// version counts the changes of book, and saved is the latest version that is durable.
	version, saved int64
	// inputs and dead are the weighted numbers of recent inputs and dead letters.
	inputs, dead float64
}

// NewAccount returns an empty account.
func NewAccount() *Account { return &Account{changed: make(chan struct{}, 1), book: Book{}} }

// Load continues a stored book. Entries that an earlier run could not store are kept.
func (a *Account) Load(stored Book) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.book, a.saved = stored.Merged(a.book), a.version
	if !maps.EqualFunc(a.book, stored, func(a, b Entry) bool { return reflect.DeepEqual(a, b) }) {
		a.touch()
	}
}

// Add implements task.Ledger.
func (a *Account) Add(i task.Incident) int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	added, changed := a.book.add(i)
	if changed {
		a.touch()
	}
	return added
}

// Withdraw implements task.Ledger.
func (a *Account) Withdraw(code task.Code, key string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.book.withdraw(code, key) {
		a.touch()
	}
}

// Settle implements task.Ledger.
func (a *Account) Settle(o task.Outcome) {
	if o.DeadLettered > 0 {
		a.Add(task.Incident{Code: CodeDeadLetters, Effect: DeadLettered, Records: o.DeadLettered, Text: "the headers give the reasons"})
	}
	inputs := float64(max(o.Inputs, o.DeadLettered))
	if inputs <= 0 {
		return
	}
	kept := math.Pow(decay, inputs)
	weight := (1 - kept) / (1 - decay) // as if the inputs had come one by one
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inputs, a.dead = a.inputs*kept+weight, a.dead*kept+weight*float64(o.DeadLettered)/inputs
}

// Changed receives a value after the book has changed.
func (a *Account) Changed() <-chan struct{} { return a.changed }

// Book returns a copy of the book.
func (a *Account) Book() Book {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.book)
}

// Dirty reports whether the book has changes that are not durable.
func (a *Account) Dirty() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.version != a.saved
}

// Prepare returns the book to store, and the function to call once that is durable.
func (a *Account) Prepare(now expiry.Stamp) (book Book, saved func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for code, e := range a.book {
		if e.Stamp.Time.IsZero() {
			e.Stamp = now
			a.book[code] = e
		}
	}
	version := a.version
	return maps.Clone(a.book), func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.saved = max(a.saved, version)
	}
}

// Findings returns a finding if many of the recent inputs have become dead letters.
func (a *Account) Findings() []task.Finding {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.dead < deadMin || a.dead < shareHigh*a.inputs {
		return nil
	}
	return []task.Finding{{Code: CodeDeadLetterShare, Bad: true, Text: fmt.Sprintf(
		"%.0f %% of its recent inputs became dead letters; read the reasons in their headers, and check its settings", 100*a.dead/a.inputs)}}
}

func (a *Account) touch() {
	a.version++
	select {
	case a.changed <- struct{}{}:
	default:
	}
}
