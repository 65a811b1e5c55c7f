# What all start scripts share: the path of the node's properties file, and the settings that the node will see.
set -e
shopt -s lastpipe

stop() { echo "ERROR $*" >&2; exit 1; }
warn() { echo "WARN $*" >&2; }
isYes() { [[ ${1,,} =~ ^(yes|true|1)$ ]]; }

# Takes a pattern for the whole path of a mount point.
isMounted() { grep -Eqs "^[^ ]* ($1) " /proc/self/mounts; }

# The file is in the first of these folders that can be written. A file that the user has mounted is never overwritten.
for folder in /etc/kafka /tmp /dev/shm; do
  file=$folder/kafka.properties
  if isMounted "$file"; then continue; fi
  if [ -w "$folder" ] || [ -w "$file" ]; then break; fi
done

declare -A inFile inVariables variableOf

# Fills inFile. Values lose their backslashes, so they serve only for decisions and are never written back.
readProperties() {
  local line
  inFile=()
  { tr -d '\r' < "$1"; echo; } | sed '1s/^\xef\xbb\xbf//; /^[[:space:]]*[#!]/d' | while read line; do
    if [[ $line =~ ^([^=:[:space:]]+)[[:space:]]*[=:]?[[:space:]]*(.*)$ ]]; then inFile[${BASH_REMATCH[1]}]=${BASH_REMATCH[2]}; fi
  done
}

# Fills inVariables and variableOf. As in the node, KAFKA_X takes precedence over KAFKA_CFG_X.
readVariables() {
  local entry variable name
  env -0 | while IFS= read -r -d '' entry; do
    variable=${entry%%=*}
    [[ $variable == KAFKA_?* && $variable != KAFKA_CFG_ ]] || continue

    name=${variable#KAFKA_} && name=${name#CFG_} && name=${name,,}
    name=${name//_/.} && name=${name//.../-} && name=${name//../_}
    if [[ $variable == KAFKA_CFG_* && -n ${variableOf[$name]} ]]; then continue; fi
    inVariables[$name]=${entry#*=}
    variableOf[$name]=$variable
  done
}

setting() { printf %s "${inVariables[$1]-${inFile[$1]}}"; }
isSet() { [ -n "${inVariables[$1]+set}${inFile[$1]+set}" ]; }

add() {
  local text=${2//\\/\\\\}
  printf '\n%s=%s\n' "$1" "${text//$'\n'/\\n}" >> "$file"
  inFile[$1]=$2
}

addDefault() { isSet "$1" || add "$1" "$2"; }

. /etc/kafka/docker/bitnami.bash
renameBitnamiVariables
readVariables
