package main

import "context"

// checkOrders has the release create an owner's fleet directory, link a site, and send it two orders.
// The second waits at the centre while the site is offline. The new build must command the site
// before and after its upgrade, with the directory's serial numbers and with each of its keys.
func (s *suite) checkOrders(ctx context.Context) error {
	centre, err := s.newStandalone("centre")
	if err != nil {
		return err
	}
	defer centre.Kill()
	shop, err := s.newStandalone("shop7")
	if err != nil {
		return err
	}
	defer shop.Kill()
	push := func(topic string) step {
		return centre.run(ctx, "fleet push site.toml shop7 --trial 3s --soak 0 --var topic="+topic)
	}
	reports := func(text string) step { return centre.await(ctx, "fleet status shop7 --json", text) }
	hasTopic := func(topic string) step { return shop.await(ctx, "topic list", topic) }
	s.scenario("orders and the owner's fleet directory continue after an upgrade of the centre and a site",
		centre.start(ctx, s.old), centre.secure(ctx, ""), shop.start(ctx, s.old),
		centre.run(ctx, "fleet init"),
		centre.save(ctx, "cluster ca", "ca.pem"),
		centre.save(ctx, "fleet add shop7 --centre-ca ca.pem --config interval=1s --json --centre "+centre.Kafka, "shop7.json"),
		shop.run(ctx, "fleet link ../centre/shop7.json"), reports("order_serial"),
		centre.write("fleet/shop7.toml", "region = 'north'\n"),
		centre.write("site.toml", "[topic.'${region}-${topic}']\npartitions = 1\n"),
		push("first"), hasTopic("north-first"),
		shop.stop(), reports(`"state":"silent"`), push("second"),

		centre.start(ctx, s.new), reports(`"config":"waiting"`),
		shop.start(ctx, s.old), hasTopic("north-second"), reports(`"config":"current"`),
		centre.write("link.toml", "[fleet]\ninterval = '2s'\n"), centre.run(ctx, "fleet push link.toml shop7 --trial 1s"),
		shop.stop(), reports(`"state":"silent"`), push("upgraded"),
		shop.start(ctx, s.new), hasTopic("north-upgraded"), reports(`"state":"ok"`),
		centre.run(ctx, "fleet diagnose shop7"),
		centre.run(ctx, "fleet init --renew"),
		centre.run(ctx, "fleet rotate --all --soak 0"),
		push("third"), hasTopic("north-third"),
	)
	return nil
}
