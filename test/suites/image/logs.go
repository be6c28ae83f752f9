package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"cairn/test/nodes/process"
	"cairn/test/tutorial"
)

// logTutorial follows the tutorial on logs. A node on this side of the LAN is the central Kafka.
func (s *suite) logTutorial(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, 6*time.Minute)
	defer cancel()
	_, settings, err := s.settings(ctx, dir, 1)
	if err != nil {
		return err
	}
	machines, err := s.machines(dir, 1, settings)
	if err != nil {
		return err
	}
	defer cut(machines)
	if err := together(ctx, machines); err != nil {
		return err
	}
	route, err := net.Dial("tcp", machines[0].Address+":9600") // tells this side's address in the LAN
	if err != nil {
		return err
	}
	host := route.LocalAddr().(*net.TCPAddr).IP.String()
	_ = route.Close()
	var central process.Process
	start := func() error {
		return central.Start(filepath.Join(dir, "central.log"), nil, filepath.Join(s.built, "cairn"), "start", "--data", filepath.Join(dir, "central"),
			"--kafka-listen", host+":19092", "--anonymous=kafka", "--zookeeper-listen", "127.0.0.1:12181", "--http-listen", "127.0.0.1:19600")
	}
	if err := start(); err != nil {
		return err
	}
	defer central.Forget()
	err = tutorial.Reader{
		Setup: tutorial.Image, Placeholders: []string{"kafka.example.com:9092", host + ":19092", "MACHINE", machines[0].Address},
		CutLink: func() error { central.Kill(); return nil }, RestoreLink: start,
		Shell: func(script string) (string, error) {
			c := exec.CommandContext(ctx, "sh", "-ec", script)
			c.Dir, c.Env = dir, []string{"HOME=" + dir, "PATH=" + s.built + ":" + os.Getenv("PATH")}
			out, err := c.CombinedOutput()
			if err != nil {
				err = fmt.Errorf("%s: %w\n%s", script, err, out)
			}
			return string(out), err
		},
	}.Follow(ctx, tutorial.Page)
	if err == nil {
		fmt.Println("ok     the tutorial on logs works word for word")
	}
	return err
}
