package mosquitto

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/spelling"
)

// config is the state of the configuration's parser.
type config struct {
	*Setup
	known       int // the number of lines with a known option
	perListener bool
	global      listener // has the access options, unless perListener is set
	unnamed     listener // the default listener, which the options port and bind_address describe
	named       []*listener
	sections    []*section
	plugins     []*plugin
	uses        []pluginUse
}

// section is the lines of one bridge.
type section struct {
	line    // connection NAME
	options options
	topics  []line
}

// options holds lines by their keys.
type options map[string]line

// parse reads one file. The current listener and the current bridge end with the file.
func (c *config) parse(file string, content []byte, main bool) {
	current := &c.unnamed
	var bridge *section
	for at, text := range linesOf(file, content) {
		l := line{Position: at}
		l.key, l.value = cutWord(text)
		l.key = cmp.Or(aliases[l.key], l.key)
		kind := kindOf(l.key)
		if kind == unknown {
			c.reportUnknown(l)
			continue
		}
		c.known++
		switch {
		case !c.checkValue(l):
		case l.key == "include_dir":
			c.include(l, main)
		case l.key == "listener":
			current = new(listener)
			c.set(&current.options, l)
			c.named = append(c.named, current)
		case kind == ofPlugin:
			c.parsePlugin(l, current)
		case l.key == "connection":
			bridge = &section{line: l}
			c.sections = append(c.sections, bridge)
		case kind == ofBridge && bridge == nil:
			c.note(at, "%s has no effect without a line `connection NAME` before it in this file", l.key)
		case l.key == "topic":
			bridge.topics = append(bridge.topics, l)
		case kind == ofBridge:
			c.set(&bridge.options, l)
		case kind == ofAccess && !c.perListener:
			c.set(&c.global.options, l)
		case kind == ofAccess, kind == ofListener:
			c.set(&current.options, l)
		default:
			c.setGeneral(l)
		}
	}
}

// checkValue blocks the import where Mosquitto would not start, since the files then differ from
// those of the running broker.
func (c *config) checkValue(l line) bool {
	_, notNumber := strconv.ParseUint(l.word(), 10, 16)
	switch {
	case l.value == "" && kindOf(l.key) != ofServer && !strings.Contains(l.key, "_opt_"):
		c.block(l.Position, "%s has no value", l.key)
	case slices.Contains(switches, l.key) && !slices.Contains([]string{"true", "false", "1", "0"}, l.word()):
		c.block(l.Position, "%s is %.40q, want true or false", l.key, l.word())
	case (l.key == "listener" || l.key == "port") && notNumber != nil:
		c.block(l.Position, "%s is %.40q, want a port number", l.key, l.word())
	default:
		return true
	}
	return false
}

// set stores a line. Mosquitto uses the last value of a switch, and refuses a repeated file.
func (c *config) set(o *options, l line) {
	if *o == nil {
		*o = options{}
	}
	if old := (*o)[l.key]; old.isSet() && strings.HasSuffix(l.key, "_file") && old.value != l.value {
		c.block(l.Position, "%s is already set in line %d of %s", l.key, old.Line, old.File)
	}
	(*o)[l.key] = l
}

func (c *config) include(l line, main bool) {
	if !main {
		c.note(l.Position, "include_dir has no effect outside the main file, in Mosquitto too")
		return
	}
	files, err := c.filesIn(l, ".conf")
	for _, file := range files {
		content, unreadable := readFile(file)
		err = cmp.Or(err, unreadable)
		c.parse(file, content, false)
	}
	if err != nil {
		c.block(l.Position, "include_dir: %v", err)
	}
}

// setGeneral handles the options of the whole broker.
func (c *config) setGeneral(l line) {
	number, notNumber := strconv.ParseUint(l.word(), 10, 31)
	switch {
	case l.key == "per_listener_settings":
		if c.perListener = l.isTrue(); c.perListener && c.global.options != nil {
			c.block(l.Position, "per_listener_settings must come before password_file, acl_file and allow_anonymous")
		}
		return
	case kindOf(l.key) == restricting:
		c.block(l.Position, "%s restricts clients in a way that cairn cannot; %s", l.key, acceptAdvice)
		return
	case l.key == "max_queued_messages" && notNumber == nil:
		c.queueMax = int(number)
	case l.key == "sys_interval" && notNumber == nil:
		c.sysInterval = time.Duration(number) * time.Second
	}
	c.note(l.Position, "%s: %s", l.key, reasonFor(l.key))
}

// reportUnknown blocks the import if the line may be meant to restrict clients.
func (c *config) reportUnknown(l line) {
	key := l.key
	if end := strings.IndexAny(key, ":="); end >= 0 { // a password may follow
		key = key[:end]
	}
	lower := strings.ToLower(key)
	suspect := slices.ContainsFunc([]string{"acl", "anonymous", "password", "plugin", "include"}, func(word string) bool { return strings.Contains(lower, word) })
	if suspect || spelling.Closest(lower, guardedOptions, 3) != "" {
		c.block(l.Position, "%.40q is not an option of Mosquitto that cairn knows, followed by a space, and may restrict clients: correct the line; %s", key, acceptAdvice)
		return
	}
	c.note(l.Position, "%.40q is not an option of Mosquitto that cairn knows", key)
}
