<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="belvedere chaos">
  <testsuite name="run 1, seed 1" time="1" tests="3"
    failures="1" errors="1" skipped="1">
    <testcase classname="belvedere.chaos" name="command"><failure message="Exit code 3">Exit code 3</failure></testcase>
    <testcase classname="belvedere.chaos" name="cluster"><error message="node2 exited unexpectedly">node2 exited unexpectedly
Replicas converged.</error></testcase>
    <testcase classname="belvedere.chaos" name="stale-read: &#34;&#62;&#60;a&#62;&#38;��"><skipped message=" [stale-read] (inferred)"> [stale-read] (inferred)
  &#34;&#62;&#60;a&#62;&#38;��
  Seen 2 times, with seed 1. For example:
    1. &#34;&#62;&#60;a&#62;&#38;��
  This is inferred from the pattern of requests. Check it against the application&#39;s code.
  </skipped></testcase>
    <system-out>Seed 1 failed (exit code 3, cluster check, stale-read): 1 fault, 5 requests, 1 error
Cluster failure: node2 exited unexpectedly</system-out>
  </testsuite>
  <testsuite name="run 2, seed 2" time="1" tests="3"
    failures="1" errors="1" skipped="1">
    <testcase classname="belvedere.chaos" name="command"><failure message="Exit code 3">Exit code 3</failure></testcase>
    <testcase classname="belvedere.chaos" name="cluster"><error message="node2 exited unexpectedly">node2 exited unexpectedly
Replicas converged.</error></testcase>
    <testcase classname="belvedere.chaos" name="stale-read: &#34;&#62;&#60;a&#62;&#38;��"><skipped message=" [stale-read] (inferred)"> [stale-read] (inferred)
  &#34;&#62;&#60;a&#62;&#38;��
  Seen 2 times, with seed 2. For example:
    1. &#34;&#62;&#60;a&#62;&#38;��
  This is inferred from the pattern of requests. Check it against the application&#39;s code.
  </skipped></testcase>
    <system-out>Seed 2 failed (exit code 3, cluster check, stale-read): 1 fault, 5 requests, 1 error
Cluster failure: node2 exited unexpectedly</system-out>
  </testsuite>
</testsuites>
