# Finds the server.properties that the user has given to the container, at the paths of Apache's, Bitnami's and Confluent's images.
apacheFile=/mnt/shared/config/server.properties
guardedNames='listener|^ssl\.|^sasl\.|security|authoriz|principal|super\.users|allow\.everyone|retention|cleanup|log\.dir'

isSample() {
  local sample=/opt/odradek/config/${1#/opt/kafka/config/}
  [ -f "$sample" ] && [ "$(< "$1")" = "$(< "$sample")" ]
}

# Sets `given` to the path of the file, if there is one.
findMountedFile() {
  local folder
  for folder in /mnt/shared/config "$bitnamiMounted" /bitnami/kafka/{config,conf} /opt/kafka/{config,conf} /etc/kafka; do
    if [ -d "$folder" ] && [ ! -x "$folder" ]; then stop "$folder may have a server.properties, and user $UID cannot read it."; fi
    takeFile "$folder/server.properties" || takeFile "$folder/kraft/server.properties" || true
  done
  if [ -n "$KAFKA_CONF_FILE" ]; then takeFile "$KAFKA_CONF_FILE" || true; fi
  if isMounted /etc/kafka/kafka.properties; then takeFile /etc/kafka/kafka.properties; fi
}

takeFile() {
  [ -e "$1" ] || [ -L "$1" ] || return 1
  [ -f "$1" ] || stop "$1 is not a file. Docker mounts a new folder when the path on the host does not exist."
  [ -r "$1" ] || stop "User $UID cannot read $1."
  [ "$(tr -dc '\0' < "$1" | wc -c)" = 0 ] || stop "$1 has zero bytes, as UTF-16 does. Save it as UTF-8."
  if isSample "$1"; then return 1; fi

  if [ -n "$given" ] && [ "$(< "$given")" != "$(< "$1")" ]; then stop "$given and $1 differ, and a node has one file. Remove one of them."; fi
  given=${given:-$1}
}

# Bitnami's image ignores variables beside a file, and Confluent's the file. Where either choice could open a node or delete records, none is made.
checkVariablesAgainstFile() {
  local name other
  for name in "${!inVariables[@]}"; do
    if [ -z "${inFile[$name]+set}" ] || [ "${inFile[$name]}" = "${inVariables[$name]}" ]; then continue; fi
    if [[ $name =~ $guardedNames ]]; then stop "${variableOf[$name]} contradicts $name in $given. Remove one of them."; fi
    warn "${variableOf[$name]} overrides $name in $given."
  done

  for name in log.retention.{ms,minutes,hours}; do
    if [ -z "${inVariables[$name]}" ] || [ -n "${inFile[$name]}" ]; then continue; fi
    for other in log.retention.{ms,minutes,hours}; do
      [ -z "${inFile[$other]}" ] || stop "${variableOf[$name]} contradicts $other in $given. Remove one of them."
    done
  done
}
