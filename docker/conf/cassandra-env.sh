# This script runs before the node starts. Add system properties to JVM_OPTS at its end, for example:
#   JVM_OPTS="$JVM_OPTS -Dcassandra.replace_address_first_boot=10.0.0.7"
# There is no JVM, so heap sizes and other options have no effect. The node sizes itself by the container's memory limit.
