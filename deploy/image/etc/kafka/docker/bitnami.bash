# The variables and folders of Bitnami's image for users, SASL and TLS. Each becomes settings of the node, or stops the container.
# Bitnami's default passwords are public, so they do not exist here.
loginVariables=(KAFKA_CLIENT_{USERS,PASSWORDS} KAFKA_{INTER_BROKER,CONTROLLER}_{USER,PASSWORD})
bitnamiConfig=/opt/bitnami/kafka/config
bitnamiMounted=${KAFKA_MOUNTED_CONF_DIR:-/bitnami/kafka/config}

renameBitnamiVariables() {
  local variable path command renamed
  for variable in "${loginVariables[@]}" KAFKA_{CERTIFICATE_PASSWORD,TLS_TYPE,TLS_CLIENT_AUTH,TLS_TRUSTSTORE_FILE,OPTS,KRAFT_CLUSTER_ID} \
    KAFKA_CFG_SASL_ENABLED_MECHANISMS KAFKA_ZOOKEEPER_{PROTOCOL,USER,PASSWORD}; do
    path=${variable}_FILE
    [ -n "${!path}" ] || continue
    [ -f "${!path}" ] && [ -r "${!path}" ] || stop "$path names ${!path}, which user $UID cannot read."
    export "$variable=$(< "${!path}")"
    unset "$path"
  done

  for variable in NODE_ID BROKER_ID CONTROLLER_QUORUM_VOTERS; do
    for command in "KAFKA_${variable}_COMMAND" "${variable}_COMMAND"; do
      [ -n "${!command}" ] || continue
      renamed=$(eval "${!command}") || stop "$command has failed."
      export "KAFKA_CFG_$variable=$renamed"
      unset "$command"
    done
  done

  rename KAFKA_BROKER_USER KAFKA_CLIENT_USERS
  rename KAFKA_BROKER_PASSWORD KAFKA_CLIENT_PASSWORDS
  rename KAFKA_SEGMENT_BYTES KAFKA_CFG_LOG_SEGMENT_BYTES
  rename KAFKA_MAX_MESSAGE_BYTES KAFKA_CFG_MESSAGE_MAX_BYTES

  # Bitnami keeps the underscore in the names of these two listeners.
  for variable in "${!KAFKA_CFG_LISTENER_NAME_SASL_@}"; do
    if [[ $variable =~ ^(KAFKA_CFG_LISTENER_NAME_SASL_)(PLAINTEXT_.*|SSL_(SSL|SASL|PLAIN|SCRAM|OAUTHBEARER|GSSAPI|CONNECTIONS)_.*)$ ]]; then
      rename "$variable" "${BASH_REMATCH[1]}_${BASH_REMATCH[2]}"
    fi
  done

  path=$(bitnamiFile kafka_jaas.conf)
  if [ -n "$path" ] && [[ $KAFKA_OPTS != *java.security.auth.login.config* ]]; then
    export KAFKA_OPTS="$KAFKA_OPTS -Djava.security.auth.login.config=$path"
  fi
}

rename() {
  [ -n "${!1}" ] || return 0
  [ -n "${!2}" ] || export "$2=${!1}"
  unset "$1"
}

# Prints the path of a file in Bitnami's folders of configuration, or nothing.
bitnamiFile() {
  local folder
  for folder in "$bitnamiMounted" $bitnamiConfig /opt/bitnami/kafka/conf; do
    if [ -e "$folder/$1" ]; then echo "$folder/$1" && return; fi
  done
}

# Prints the first of these variables that has a value.
firstGiven() {
  local variable
  for variable in "$@"; do
    if [ -n "${!variable}" ]; then echo "$variable" && return; fi
  done
}

# Sets `users` and `passwords`.
readClients() {
  local variable
  for variable in "${loginVariables[@]}"; do
    [[ ${!variable} != *[\"\\]* ]] || stop "$variable cannot have a quote or a backslash."
  done

  set -f
  local IFS=$',; \n'
  passwords=($KAFKA_CLIENT_PASSWORDS)
  users=(${KAFKA_CLIENT_USERS:-${KAFKA_CLIENT_PASSWORDS:+user}})
  set +f
  [ ${#users[@]} = ${#passwords[@]} ] || stop "KAFKA_CLIENT_PASSWORDS needs one password for each of KAFKA_CLIENT_USERS. There is no default password."
}

# Fills protocolOf for the node's own listeners, and for those through which it reaches other nodes.
readListeners() {
  local entry map=,$(setting listener.security.protocol.map)
  map=${map^^} && map=${map// /}
  controllerListeners=$(setting controller.listener.names)
  controllerListeners=${controllerListeners^^}
  brokerListener=$(setting inter.broker.listener.name)
  brokerListener=${brokerListener:-$(setting security.inter.broker.protocol)}
  brokerListener=${brokerListener^^}

  declare -gA protocolOf
  for entry in $(setting listeners | tr , ' ') ${controllerListeners//,/ }; do
    entry=${entry%%:*} && entry=${entry^^}
    if [[ $map =~ ,$entry:([A-Z_]+) ]]; then protocolOf[$entry]=${BASH_REMATCH[1]}; else protocolOf[$entry]=$entry; fi
  done
}

# Takes the variable that asks for protection, and the word for it in the name of a protocol. Fails for a controller without it,
# because controllers often share the variables of their brokers.
needsListener() {
  [[ ${protocolOf[*]} != *$2* ]] || return 0
  [ -n "$1" ] && [ "$(setting process.roles)" != controller ] || return 1
  stop "$1 would protect nothing, because no listener uses $2. Give one such a protocol in listener.security.protocol.map, or remove the variable."
}

# Takes a setting, and the variable that has its value.
requireSetting() {
  [ -n "${!2}" ] || return 0
  if isSet "$1" && [ "$(setting "$1")" != "${!2}" ]; then stop "$2 contradicts ${variableOf[$1]:-$1}. Remove one of them."; fi
  add "$1" "${!2}"
}

configureSasl() {
  local asking=$(firstGiven "${loginVariables[@]}") listener mechanism mechanisms
  [ -n "$asking" ] && needsListener "$asking" SASL || return 0
  readClients

  # SCRAM users are written when the directories are formatted, which brokers on ZooKeeper do by themselves.
  if [ -n "$(setting process.roles)" ]; then
    addDefault sasl.enabled.mechanisms PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
  else
    addDefault sasl.enabled.mechanisms PLAIN
    if [[ $(setting sasl.enabled.mechanisms) == *SCRAM* ]]; then
      stop "$asking cannot create SCRAM users for a broker on ZooKeeper. Enable only PLAIN, or remove the variable and create them with kafka-configs."
    fi
  fi

  for listener in "${!protocolOf[@]}"; do
    [[ ${protocolOf[$listener]} == SASL* ]] || continue
    if isControllerListener "$listener"; then
      addDefault sasl.mechanism.controller.protocol PLAIN
      addDefault "listener.name.${listener,,}.sasl.enabled.mechanisms" "$(setting sasl.mechanism.controller.protocol)"
    elif [ "$listener" = "$brokerListener" ]; then
      addDefault sasl.mechanism.inter.broker.protocol PLAIN
    fi

    mechanisms=$(setting "listener.name.${listener,,}.sasl.enabled.mechanisms")
    mechanisms=${mechanisms:-$(setting sasl.enabled.mechanisms)}
    for mechanism in ${mechanisms//,/ }; do
      if [[ $mechanism == PLAIN || $mechanism == SCRAM-* ]]; then configureLogin "$listener" "$mechanism"; fi
    done
  done
}

isControllerListener() { [[ ,$controllerListeners, == *,$1,* ]]; }

# Takes a listener and a mechanism.
configureLogin() {
  local name=listener.name.${1,,}.${2,,}.sasl.jaas.config accepted=() index own user password
  if isControllerListener "$1"; then
    own=KAFKA_CONTROLLER_PASSWORD user=${KAFKA_CONTROLLER_USER:-controller_user}
  else
    for index in "${!users[@]}"; do accepted+=("user_${users[index]}=\"${passwords[index]}\""); done
    if [ "$1" = "$brokerListener" ]; then own=KAFKA_INTER_BROKER_PASSWORD user=${KAFKA_INTER_BROKER_USER:-user}; fi
  fi
  if [ -n "$own" ]; then password=${!own}; fi
  if [ -n "$password" ]; then accepted+=("user_$user=\"$password\""); fi

  # The user's own JAAS configuration stays, if it has the users of the variables.
  local written=$(setting "$name") source=${variableOf[$name]:-$name} entry
  if [ -z "$written" ] && [[ $KAFKA_OPTS =~ java\.security\.auth\.login\.config==?([^ ]+) && -e ${BASH_REMATCH[1]} ]]; then
    source=${BASH_REMATCH[1]}
    written=$(cat "$source") || stop "The JAAS file $source cannot be read."
  fi
  if [ -n "$written" ]; then
    [ "$2" = PLAIN ] || return 0
    for entry in "${accepted[@]}"; do
      [[ ${written// /} == *"${entry// /}"* ]] || stop "$source lacks ${entry%%=*} with the password of Bitnami's variables. Add the user there, or remove the variables."
    done
    return 0
  fi

  if [ -n "$own" ] && [ -z "$password" ]; then stop "The listener $1 needs $own. There is no default password."; fi
  local login=${own:+ username=\"$user\" password=\"$password\"}
  if [ "$2" = PLAIN ]; then
    add "$name" "org.apache.kafka.common.security.plain.PlainLoginModule required$login ${accepted[*]};"
  else
    add "$name" "org.apache.kafka.common.security.scram.ScramLoginModule required$login;"
  fi
}

# Sets `scramArguments` for kafka-storage.
readScramUsers() {
  local index mechanism mechanisms=$(setting sasl.enabled.mechanisms)
  readClients
  if [ -n "$KAFKA_INTER_BROKER_PASSWORD" ] && [[ $(setting sasl.mechanism.inter.broker.protocol) == SCRAM* ]]; then
    users+=("${KAFKA_INTER_BROKER_USER:-user}") passwords+=("$KAFKA_INTER_BROKER_PASSWORD")
  fi
  if [ -n "$KAFKA_CONTROLLER_PASSWORD" ] && [[ $(setting sasl.mechanism.controller.protocol) == SCRAM* ]]; then
    users+=("${KAFKA_CONTROLLER_USER:-controller_user}") passwords+=("$KAFKA_CONTROLLER_PASSWORD")
  fi

  scramArguments=()
  for mechanism in SCRAM-SHA-256 SCRAM-SHA-512; do
    [[ ${mechanisms:-$mechanism} == *$mechanism* ]] || continue
    for index in "${!users[@]}"; do
      scramArguments+=(--add-scram "$mechanism=[name=\"${users[index]}\",password=\"${passwords[index]}\"]")
    done
  done
}

configureTls() {
  local variable asking listener type=${KAFKA_TLS_TYPE:-JKS}
  # Kubernetes sets other variables with this prefix for a service that is named kafka-tls.
  for variable in KAFKA_CERTIFICATE_PASSWORD "${!KAFKA_TLS_@}"; do
    if [[ $variable =~ (PASSWORD|TRUSTSTORE_FILE|CLIENT_AUTH)$ && ${!variable:-none} != none ]]; then asking=$variable; fi
  done
  needsListener "$asking" SSL || return 0

  for variable in "${!KAFKA_TLS_@}"; do
    [[ $variable == KAFKA_TLS_?*_CLIENT_AUTH ]] || continue
    listener=${variable#KAFKA_TLS_} && listener=${listener%_CLIENT_AUTH}
    if [[ ${protocolOf[$listener]} == *SSL ]]; then
      requireSetting "listener.name.${listener,,}.ssl.client.auth" "$variable"
    elif [ "${!variable:-none}" != none ] && [ "$(setting process.roles)" != controller ]; then
      stop "$variable names no listener with SSL."
    fi
  done
  requireSetting ssl.client.auth KAFKA_TLS_CLIENT_AUTH
  requireSetting ssl.truststore.location KAFKA_TLS_TRUSTSTORE_FILE

  type=${type^^}
  [[ $type == JKS || $type == PEM ]] || stop "KAFKA_TLS_TYPE is JKS or PEM, not $KAFKA_TLS_TYPE."
  local keyStore=$(bitnamiFile "certs/kafka.keystore.${type,,}") trustStore=$(bitnamiFile "certs/kafka.truststore.${type,,}")
  if [ -z "$keyStore" ]; then
    if [ -z "$asking$KAFKA_TLS_TYPE" ] || [[ "${!inVariables[*]} ${!inFile[*]}" =~ ssl\.keystore\.(location|key) ]]; then
      addStorePasswords "$type"
      return
    fi
    stop "${asking:-KAFKA_TLS_TYPE} needs kafka.keystore.${type,,} in $bitnamiConfig/certs or $bitnamiMounted/certs."
  fi
  # A file that describes its own stores has the defaults of Kafka.
  if [ -n "${inFile[ssl.keystore.location]}${inFile[ssl.keystore.key]}" ]; then
    addStorePasswords "$type"
    return
  fi

  addDefault ssl.client.auth required
  addDefault ssl.keystore.type "$type"
  addDefault ssl.truststore.type "$type"
  if [ -n "$trustStore" ] && ! isSet ssl.truststore.certificates; then addDefault ssl.truststore.location "$trustStore"; fi
  # Without a trust store, the certificate of any public authority would be a login.
  if [ "$(setting ssl.client.auth)" != none ] && ! isSet ssl.truststore.location && ! isSet ssl.truststore.certificates; then
    stop "Client certificates need kafka.truststore.${type,,} beside $keyStore, or KAFKA_TLS_TRUSTSTORE_FILE."
  fi
  addStorePasswords "$type"

  if [ "$type" = JKS ] || isSet ssl.keystore.location; then
    addDefault ssl.keystore.location "$keyStore"
  else
    local key chain
    key=$(cat "${keyStore%.pem}.key") && chain=$(cat "$keyStore") || stop "KAFKA_TLS_TYPE=PEM needs $keyStore and ${keyStore%.pem}.key."
    addDefault ssl.keystore.key "${key//$'\r'/}"
    addDefault ssl.keystore.certificate.chain "${chain//$'\r'/}"
  fi
}

addStorePasswords() {
  [ -n "$KAFKA_CERTIFICATE_PASSWORD" ] || return 0
  addDefault ssl.key.password "$KAFKA_CERTIFICATE_PASSWORD"
  [ "$1" = JKS ] || return 0
  addDefault ssl.keystore.password "$KAFKA_CERTIFICATE_PASSWORD"
  addDefault ssl.truststore.password "$KAFKA_CERTIFICATE_PASSWORD"
}

# Settings name the files of /bitnami/kafka/config by the path to which Bitnami's image copies them.
copyBitnamiFiles() {
  local path
  [ -w $bitnamiConfig ] || return 0
  for path in "$bitnamiMounted"/*; do
    if [[ -e $path && ! $path =~ /(server\.properties|kraft)$ ]]; then cp -RLf "$path" $bitnamiConfig || warn "$path was not copied to $bitnamiConfig."; fi
  done
}

configureBitnami() {
  local script
  for script in /docker-entrypoint-initdb.d/*; do
    [ ! -e "$script" ] || warn "This image does not run $script, so its settings and users are missing unless you call it in the container's command, before /etc/kafka/docker/run."
  done
  if isSet zookeeper.connect && [ "${KAFKA_ZOOKEEPER_PROTOCOL:-PLAINTEXT}" != PLAINTEXT ]; then
    stop "KAFKA_ZOOKEEPER_PROTOCOL=$KAFKA_ZOOKEEPER_PROTOCOL is not supported. Run the cluster without ZooKeeper, with KAFKA_CFG_PROCESS_ROLES."
  fi

  copyBitnamiFiles
  readListeners
  if [ -n "$ALLOW_PLAINTEXT_LISTENER" ] && ! isYes "$ALLOW_PLAINTEXT_LISTENER" && [[ ! ${protocolOf[*]} =~ SASL|SSL ]]; then
    stop "ALLOW_PLAINTEXT_LISTENER is $ALLOW_PLAINTEXT_LISTENER, and no listener uses SASL or SSL."
  fi
  configureSasl
  configureTls
}
