package mosquitto

import (
	"path"
	"slices"
	"strings"
)

// Mosquitto 2.1 replaces password_file and acl_file with bundled plugins that read the same files
// (mosquitto.org/documentation/listeners/per-listener-settings). This file turns such plugins into
// those options.

// plugin is the line that loads a plugin, with the options that follow it.
type plugin struct {
	line
	name, path string // only plugin_load gives a name
	options    options
}

// pluginUse applies a plugin to a listener, or to all. The plugin is nil for plugin_use, which may
// come before its plugin_load.
type pluginUse struct {
	line
	plugin *plugin
	by     *listener
}

func (c *config) parsePlugin(l line, current *listener) {
	p := &plugin{line: l, path: l.value}
	switch _, option, isOption := strings.Cut(l.key, "_opt_"); {
	case isOption && len(c.plugins) == 0:
		c.note(l.Position, "%.40s has no effect without a plugin before it", l.key)
		return
	case isOption:
		l.key = option
		c.set(&c.plugins[len(c.plugins)-1].options, l)
		return
	case l.key == "plugin_use":
		c.uses = append(c.uses, pluginUse{l, nil, current})
		return
	case l.key == "plugin_load":
		p.name, p.path = cutWord(l.value)
	case l.key == "plugin" && c.perListener:
		c.uses = append(c.uses, pluginUse{l, p, current})
	default:
		c.uses = append(c.uses, pluginUse{l, p, &c.global})
	}
	c.plugins = append(c.plugins, p)
}

// applyPlugins sets the option that each plugin stands for, or else the option plugin, which blocks
// the import.
func (c *config) applyPlugins() {
	for _, use := range c.uses {
		p := use.plugin
		if i := slices.IndexFunc(c.plugins, func(p *plugin) bool { return p.name == use.word() }); p == nil && i >= 0 {
			p = c.plugins[i]
		} else if p == nil {
			c.block(use.Position, "plugin_use names %.40q, which no plugin_load defines", use.word())
			continue
		}
		file := path.Base(strings.ReplaceAll(strings.Trim(p.path, `"`), `\`, "/"))
		switch kind := strings.TrimSuffix(file, path.Ext(file)); kind {
		case "mosquitto_password_file", "mosquitto_acl_file":
			key := strings.TrimPrefix(kind, "mosquitto_")
			if p.options[key].value == "" {
				c.block(p.Position, "this plugin has no plugin_opt_%s after it", key)
			} else {
				c.set(&use.by.options, p.options[key])
			}
		case "mosquitto_persist_sqlite":
			c.note(p.Position, "%s: %s", kind, reasonFor("persistence"))
		default:
			c.set(&use.by.options, line{p.Position, "plugin", p.path})
		}
	}
}
