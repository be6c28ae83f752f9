package mosquitto

import (
	"testing"
)

func TestBundledPluginsStandForTheirFiles(t *testing.T) {
	const passwords, acls = " /lib/mosquitto_password_file.so\nplugin_opt_password_file passwd\n", ` C:\Program Files\mosquitto_acl_file.dll` + "\nplugin_opt_acl_file acl\n"
	plan := func(conf string) (changes string, blocked bool) {
		p := site.with(files{"mosquitto.conf": conf, "../volume/users": site["passwd"]}).read(t, 0).Plan(secured(), false)
		for _, r := range p.Remarks {
			blocked = blocked || r.Blocks
		}
		p.Remarks = nil
		return describe(p), blocked
	}
	want, _ := plan("listener 1883\npassword_file passwd\nacl_file acl\n")
	for _, conf := range []string{
		"global_plugin" + passwords + "global_plugin" + acls + "allow_anonymous true\nlistener 1883\nlistener_allow_anonymous false\n",
		"listener 1883\nplugin" + passwords + "plugin" + acls,
		"per_listener_settings true\nglobal_plugin" + acls + "listener 1883\nplugin" + passwords,
		"plugin_load p" + passwords + "plugin_load a" + acls + "listener 1883\nplugin_use p\nplugin_use a\n",
		"listener 1883\npassword_file /mosquitto/volume/users\nacl_file acl\n",
	} {
		if got, blocked := plan(conf); got != want || blocked {
			t.Errorf("%s\ngives (blocked: %t)\n%s\nwant\n%s", conf, blocked, got, want)
		}
	}
	for _, conf := range []string{
		"global_plugin /lib/mosquitto_dynamic_security.so\nglobal_plugin" + passwords, "plugin /lib/mosquitto_acl_file.so\n", "listener 1883\nplugin_use a\n",
		"plugin_load a" + acls + "listener 1883\nlistener 1884\nplugin_use a\n", "acl_file other\nplugin_load a" + acls + "listener 1883\nplugin_use a\n",
	} {
		if _, blocked := plan(conf); !blocked {
			t.Errorf("%s\nis imported", conf)
		}
	}
}
