package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"
)

const importedPassword = "a-device-password"

// checkImportedUsers has the release import a user with each of Mosquitto's password hashes, and an ACL.
// The users first log in to the new build.
func (s *suite) checkImportedUsers(ctx context.Context) error {
	n, err := s.newStandalone("mosquitto")
	if err != nil {
		return err
	}
	defer n.Kill()
	address, _, err := addServices(n.Node)
	if err != nil {
		return err
	}
	addUser := func(user, hash string) step {
		return exec.CommandContext(ctx, "mosquitto_passwd", "-H", hash, "-b", filepath.Join(n.home, "users"), user, importedPassword).Run
	}
	verify := func(user string) step {
		return func() error { return eventually(ctx, func() error { return verifyImportedUser(address, user) }) }
	}
	retain := func(device string) step { return n.run(ctx, "mqtt publish plant/"+device+"/state on --retain") }
	s.scenario("imported MQTT users keep their passwords and ACLs",
		n.write("users", ""), addUser("pump", "sha512-pbkdf2"), addUser("valve", "sha512"),
		n.write("acls", "user pump\ntopic plant/pump/#\nuser valve\ntopic plant/valve/#\n"),
		n.write("mosquitto.conf", fmt.Sprintf("listener 1883\npassword_file %s/users\nacl_file %[1]s/acls\n", n.home)),
		n.start(ctx, s.old), n.secure(ctx, "--no-tls"),
		n.run(ctx, "mqtt import mosquitto.conf --no-retained --yes"),
		retain("other"), retain("pump"), retain("valve"),
		n.start(ctx, s.new), verify("pump"), verify("valve"),
	)
	return nil
}

func verifyImportedUser(address, user string) error {
	options := mqtt.NewClientOptions().AddBroker("tcp://" + address).SetUsername(user).SetProtocolVersion(4).SetAutoReconnect(false)
	c := mqtt.NewClient(options.SetPassword(importedPassword))
	if err := finished(c.Connect()); err != nil {
		return fmt.Errorf("log in as %s: %w", user, err)
	}
	defer c.Disconnect(0)
	if err := verifyReadAccess(c, "plant/other/state", "plant/"+user+"/state"); err != nil {
		return fmt.Errorf("subscribe as %s: %w", user, err)
	}
	err := finished(mqtt.NewClient(options.SetPassword("a-wrong-password")).Connect())
	if !errors.Is(err, packets.ErrorRefusedBadUsernameOrPassword) && !errors.Is(err, packets.ErrorRefusedNotAuthorised) {
		return errors.Join(err, fmt.Errorf("a wrong password of %s is not refused", user))
	}
	return nil
}

// verifyReadAccess subscribes to two topics with retained messages. As in Mosquitto, both subscriptions
// succeed, and the ACL filters the messages.
func verifyReadAccess(c mqtt.Client, denied, allowed string) error {
	received := make(chan string, 2)
	for _, topic := range []string{denied, allowed} {
		if err := finished(c.Subscribe(topic, 0, func(_ mqtt.Client, m mqtt.Message) { received <- m.Topic() })); err != nil {
			return err
		}
	}
	select {
	case topic := <-received:
		if topic != allowed {
			return fmt.Errorf("received %s, which the ACL denies", topic)
		}
		return nil
	case <-time.After(mqttTimeout):
		return fmt.Errorf("the retained message of %s has not arrived", allowed)
	}
}
