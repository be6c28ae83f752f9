package boot

import (
	"errors"
	"fmt"

	"cairn/platform/appliance/vault"
)

// partition is a data partition.
type partition struct {
	state    vault.State
	hadPlain bool // in the mark of an unfinished format
	files
	leftovers bool // plain records outside the file system
	forward   Move // DataMoved or SystemMoved, once a move from here is committed
}

// files is the content of a file system.
type files struct {
	settings           config
	node, records      bool
	remains, overwrite bool
	order              Move // DataMoved or SystemMoved
}

// config is a cairn.toml.
type config struct {
	exists, key bool
	disks       Move
}

// disks is what survives a power cut.
type disks struct {
	card, target       partition
	onCard             config
	reset, rollingBack bool
}

// memory is what survives a restart of the process.
type memory struct {
	mounted, key, mapped, copied bool
	order                        *files
	installed                    bool // the machine has booted from the target
	abandoned                    bool // it runs the version that is being rolled back
}

// process is what only one process knows.
type process struct {
	data                     *partition
	found                    partition
	waited, network, retired bool
	otherSlot                bool
	moved                    Move
}

// model is a Machine that checks the preconditions of each step, and loses power after a number of
// writes. Its writes are those that the packages slot, vault and move make atomic.
type model struct {
	disks
	memory
	process
	claim      config // what an owner sends to a new machine
	tpm        bool
	writesLeft int // negative for no limit
	taken      Steps
}

var errCut = errors.New("power cut")

func (m *model) write(changes ...func()) error {
	for _, change := range changes {
		if m.writesLeft == 0 {
			return errCut
		}
		m.writesLeft--
		change()
	}
	return nil
}

func (m *model) Facts(done Steps) (Facts, error) {
	f := Facts{
		Mounted: m.mounted, Ordered: m.order != nil, OtherSlot: m.otherSlot, Reset: m.reset, Retired: m.retired,
		Partition: m.found.state, HadPlainData: m.found.hadPlain, Waited: m.waited, CardKey: m.onCard.key, Move: m.moved,
	}
	if !done.Has(MountData) || !m.mounted {
		return f, nil
	}
	f.HasNode, f.Remains = m.data.node, m.data.remains
	switch {
	case m.data.order == NoMove:
	case m.data == &m.target:
		f.Move = MoveArrived
	case m.copied:
		f.Move = MoveCopied
	default:
		f.Move = MoveOrdered
	}
	return f, nil
}

// allows states what the real step needs.
func (m *model) allows(step Step) bool {
	switch step {
	case EraseDataDisk, EraseSystemDisk, OverwritePlain, AbandonFormat:
		return !m.mounted
	case MapData:
		return m.key
	case MountData:
		return m.data.forward == NoMove && (m.data.state == vault.Plain || m.mapped)
	case Encrypt, EraseRemains, CompleteMove, FollowDisks:
		return m.mounted && !m.network
	case LoadSettings, Connect: // these write behind the old end of the file system, or grow it
		return m.mounted && !m.network && !m.data.remains && m.order == nil
	case AwaitOwner:
		return m.network
	}
	return true
}

func (m *model) Do(step Step) error {
	if !m.allows(step) || (m.abandoned && step != RecoverUpdate) {
		return fmt.Errorf("step %d is not possible now", step)
	}
	m.taken |= 1 << step
	return m.write(append(m.writesOf(step), func() {})...) // the last lets the power fail between steps
}

func (m *model) writesOf(step Step) []func() {
	d := m.data
	return map[Step][]func(){
		RecoverUpdate:   {func() { m.otherSlot, m.rollingBack = m.rollingBack, false }},
		EraseDataDisk:   {m.eraseDataDisk},
		EraseSystemDisk: {func() { m.card = partition{} }},
		EndReset:        {func() { m.reset = false }},
		LocateData:      {m.locate},
		OverwritePlain:  {func() { d.leftovers = false }, func() { m.card.leftovers = false }},
		AbandonFormat:   {func() { d.state, d.hadPlain = vault.Plain, false }},
		Unlock:          {m.unlock},
		MapData:         {func() { m.mapped = true }},
		MountData:       {func() { m.mounted = true }},
		Encrypt:         {m.beginFormat, m.endFormat},
		EraseRemains:    {func() { m.eraseRemains(d) }, func() { m.eraseRemains(&m.card) }, func() { d.remains, d.overwrite = false, false }},
		LoadSettings:    {m.importSettings, m.wipeCard},
		ConcludeMove:    {func() { d.order = NoMove }},
		FollowDisks:     {m.followDisks},
		CompleteMove:    {func() { m.target = partition{state: d.state, files: d.files} }, m.commitMove},
		Connect:         {func() { m.network = true }},
		AwaitOwner:      {m.awaitOwner},
	}[step]
}

func (m *model) eraseDataDisk() {
	if m.card.forward == DataMoved {
		m.target = partition{}
	}
}

func (m *model) locate() {
	m.data, m.retired = &m.card, m.card.forward == SystemMoved && !m.installed
	if m.card.forward == DataMoved || m.installed {
		m.data = &m.target
	}
	m.found = *m.data
}

func (m *model) unlock() {
	m.waited = !m.key && !m.tpm && !m.onCard.key
	m.key, m.network = true, m.waited
}

func (m *model) beginFormat() {
	if m.order == nil {
		m.order = &files{}
	}
	d := m.data
	*d = partition{state: vault.Unfinished, hadPlain: m.order.overwrite, leftovers: d.leftovers || (d.records && d.state == vault.Plain)}
}

func (m *model) endFormat() {
	m.data.state, m.data.hadPlain, m.data.files = vault.Encrypted, false, *m.order
	m.data.remains, m.order, m.key, m.mapped = true, nil, true, true
}

func (m *model) eraseRemains(p *partition) { p.leftovers = p.leftovers && !m.data.overwrite }

func (m *model) importSettings() {
	if m.onCard.exists && m.onCard.key == (m.data.state == vault.Encrypted) {
		m.data.settings = m.onCard
	}
}

func (m *model) wipeCard() {
	if m.data.settings == m.onCard {
		m.onCard = config{}
	}
}

func (m *model) followDisks() {
	if m.data == &m.card {
		m.data.order = m.data.settings.disks
	}
}

func (m *model) commitMove() {
	m.moved, m.mounted, m.mapped, m.copied = m.card.order, false, false, false
	m.card = partition{forward: m.moved, leftovers: m.card.records && m.card.state == vault.Plain}
}

func (m *model) awaitOwner() {
	switch {
	case m.data.settings.exists || m.data.node:
	case m.claim.key:
		m.order = &files{settings: m.claim}
	default:
		m.data.settings = m.claim
	}
}

// processesMax is more than any boot needs.
const processesMax = 12

// start runs processes until the node serves and no move is left, or the power fails.
func (m *model) start() error {
	for range processesMax {
		m.process, m.abandoned = process{}, m.abandoned || m.rollingBack
		end, err := Run(m)
		switch {
		case err != nil:
			return err
		case end == Reboot:
			m.memory = memory{installed: m.retired || m.moved == SystemMoved}
		case end == Restart:
		case !m.mounted || !m.network || m.waited || m.order != nil || m.data.remains:
			return errors.New("the node starts too early")
		case m.data.order == NoMove:
			m.data.node = true
			return nil
		default:
			m.copied = true // the first pass runs beside the node
		}
	}
	return errors.New("the machine keeps restarting")
}
